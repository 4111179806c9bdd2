<script lang="ts">
  import { get, query } from '../../core/api';
  import { fingerprintOf } from '../../core/forms';
  import { confirm, toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { refreshWorkspaces } from '../../core/workspaces';
  import { t } from '../../language/language';
  import Field from '../../ui/Field.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { send, type Call } from '../calls';
  import Command from '../Command.svelte';
  import LinesField from '../sign-in/LinesField.svelte';
  import State from '../State.svelte';
  import Unsaved from '../Unsaved.svelte';

  type Report = Schema<'OfficeReport'>;
  const PATH = '/a/skep/office';

  let values = $state<Report['Settings']>();
  let saved = $state<string>();
  let tested = $state.raw<Report>();
  let error = $state.raw<unknown>();
  let isBusy = $state(false);
  const stored = resource(
    async (signal) => {
      const report = await get<Report>(PATH, { signal });
      values ??= { ...report.Settings, SkepUrl: report.Settings.SkepUrl || location.origin };
      saved ??= fingerprintOf(values);
      return report;
    },
    { everyMs: 5000 },
  );
  const calls = $derived<Call[]>([['PUT', PATH, values]]);

  async function attempt(work: () => Promise<unknown>) {
    error = tested = undefined;
    isBusy = true;
    await work().catch((failure: unknown) => (error = failure));
    isBusy = false;
  }

  async function change(sent: Call[]) {
    const submitted = fingerprintOf(values);
    await send(sent);
    if (sent[0][0] === 'PUT') saved = submitted;
    await Promise.all([stored.refresh(), refreshWorkspaces()]);
    toast(t`${t`Office editing`}: settings saved`);
  }

  const test = () => attempt(async () => (tested = await query<Report>(`${PATH}/test`, values)));

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    void attempt(() => change(calls));
  }

  async function switchOff() {
    const question = {
      title: t`Switch office editing off?`,
      text: t`Documents that are open now can no longer be saved.`,
      action: t`Switch off`,
      danger: true,
    };
    if (await confirm(question)) await attempt(() => change([['DELETE', PATH]]));
  }
</script>

<form class="section form-width" aria-label={t`Office editing`} {onsubmit}>
  <p class="note">
    <Icon name="warn" />
    <span class="grow">
      {t`This is experimental. It has run against a stand-in editor that speaks WOPI, but not against Collabora Online or OnlyOffice.`}
    </span>
  </p>
  <Loaded resource={stored}>
    {#snippet children({ Enabled, BrowserOrigin, LastRefusal })}
      {#if Enabled}<p><State tone="good" text={t`Office editing is on`} /></p>{/if}
      {#if BrowserOrigin}<p class="soft anywhere">
          {t`Browsers open it at ${BrowserOrigin}`}
        </p>{/if}
      <Problem error={LastRefusal} />
      {#if values}
        <TextField
          label={t`Address of the editor`}
          type="url"
          required
          bind:value={values.EditorUrl}
        />
        <LinesField
          label={t`Addresses from which the editor calls`}
          hint={t`One address or network in each line, such as 10.0.0.0/24. All other calls are refused.`}
          bind:value={values.Networks}
        />
        <TextField
          label={t`Address at which the editor reaches Skep`}
          type="url"
          hint={t`Use one that stays when a node fails, such as that of your load balancer.`}
          bind:value={values.SkepUrl}
        />
        <Field label={t`Certificate of a private authority (PEM)`}>
          <textarea class="input mono" rows="2" bind:value={values.Authority}></textarea>
        </Field>
      {/if}
      <Problem {error} />
      {#if tested}<Outcome icon="good">
          {t`The editor answers. It edits these files: ${tested.Formats.Edited.join(', ')}`}
          <br /><span class="anywhere">{t`Browsers open it at ${tested.BrowserOrigin}`}</span>
        </Outcome>{/if}
      <div class="buttons">
        <button class="btn btn-main" disabled={isBusy}>{t`Save and switch on`}</button>
        <button class="btn" type="button" disabled={isBusy} onclick={test}>
          {t`Test the connection`}
        </button>
        {#if Enabled}<button class="btn" type="button" disabled={isBusy} onclick={switchOff}>
            {t`Switch off`}
          </button>{/if}
        {#if fingerprintOf(values) !== saved}<Unsaved name={t`Office editing`} />{/if}
      </div>
      <Command {calls} />
    {/snippet}
  </Loaded>
</form>

<style>
  .buttons {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s2);
  }
</style>
