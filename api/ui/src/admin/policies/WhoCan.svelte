<!-- Asks the server's own decision function, so the answer cannot differ from what is enforced. -->
<script lang="ts">
  import { messageOf } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatList, formatMoment } from '../../core/format';
  import { debounced } from '../../core/forms';
  import { route } from '../../core/router.svelte';
  import type { Schema } from '../../core/schema';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import { fromServer } from '../../language/server';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import PathField from '../../ui/PathField.svelte';
  import SidePanel from '../../ui/SidePanel.svelte';
  import TextField from '../../ui/TextField.svelte';
  import type { PolicyGroup } from './rules';

  const VERBS: Record<string, string> = {
    read: t`view`,
    download: t`download`,
    change: t`edit`,
    add: t`add to`,
    remove: t`delete`,
  };
  let { draft, onclose }: { draft?: PolicyGroup; onclose: () => void } = $props();

  const form = $state({
    login: route.query.get('user') ?? session.user.login,
    action: 'change',
    path: route.query.get('path') ?? session.workspaces[0]?.slug ?? '',
    address: route.query.get('address') ?? '',
    time: '',
    withDraft: true,
  });
  let listsEveryone = $state(false);

  const question = $derived({
    Path: form.path,
    Action: form.action,
    Draft: form.withDraft ? draft : undefined,
  });
  const answer = liveResource((signal) =>
    debounced<Schema<'skepRights'>>(
      '/a/skep/rights',
      {
        ...question,
        UserLogin: form.login,
        Address: form.address,
        Time: form.time && Date.parse(form.time) / 1000,
      },
      signal,
    ),
  );
  const holders = liveResource(async (signal) =>
    listsEveryone
      ? debounced<Schema<'skepRightsHolders'>>('/a/skep/rights/who', question, signal)
      : undefined,
  );
</script>

<SidePanel title={t`Who can do this, and why`} {onclose}>
  <div class="section">
    <p class="ask">
      {t`Can`}
      <input class="word" aria-label={t`Username`} placeholder={t`you`} bind:value={form.login} />
      <select class="word" aria-label={t`Action`} bind:value={form.action}>
        {#each Object.entries(VERBS) as [value, verb]}<option {value}>{verb}</option>{/each}
      </select>
      {t`this item?`}
    </p>
    <PathField withFiles label={t`Item`} bind:value={form.path} />
    <Fold
      label={t`From ${form.address || t`here`}, ${
        form.time ? formatMoment(Date.parse(form.time) / 1000) : t`now`
      }`}
    >
      <TextField label={t`IP address`} bind:value={form.address} /><TextField
        label={t`Time`}
        type="datetime-local"
        bind:value={form.time}
      />
    </Fold>
    {#if draft}<Checkbox label={t`Include the draft rule`} bind:checked={form.withDraft} />{/if}
  </div>
  {#if answer.error}<p class="note" role="status">{messageOf(answer.error)}</p>
  {:else if answer.value}
    {const { Allowed, Summary, Steps } = $derived(answer.value)}
    {const tone = $derived(Allowed ? 'good' : 'bad')}
    <p class={['answer', { 'is-allowed': Allowed }]} role="status" aria-busy={answer.loading}>
      <Icon name={tone} class="is-{tone}" /><span>
        <b>{Allowed ? t`Yes.` : t`No.`}</b><br /><span class="small">
          {fromServer('rights', Summary.split(/(?<=\.) /)[0])}
        </span>
      </span>
    </p>
    <ol class="why">
      {#each Steps as { Text, Decisive }}<li class={{ soft: !Decisive }}>
          <Icon name={Decisive ? 'key' : 'minus'} />{fromServer('rights', Text)}
        </li>{/each}
    </ol>
    {#if listsEveryone}
      <Loaded resource={holders}>
        {#snippet children(found)}
          {#if found}
            <ul class="people" aria-label={t`Everyone who can`}>
              {#each [...found.Groups, ...found.People, ...found.Links] as holder}
                <li>
                  <span>
                    {found.Links.includes(holder)
                      ? t`Anyone with the link ${holder.Label}`
                      : holder.Label || holder.Login}<span class="detail">
                      {t`through ${[formatList(holder.Through), ...holder.Conditions].join('; ')}`}
                    </span>
                  </span>
                </li>
              {:else}{#if !found.Hidden}<li>{t`Nobody can.`}</li>{/if}{/each}
              {#if found.Hidden}<li>{t`Others whom you can’t see`}</li>{/if}
            </ul>
            {#if found.Truncated}<p class="note is-warn">
                {t`There are too many people to name, so only groups are listed.`}
              </p>{/if}
          {/if}
        {/snippet}
      </Loaded>
    {:else}<div>
        <button class="btn btn-s" onclick={() => (listsEveryone = true)}>
          <Icon name="people" small />{t`Who else can ${VERBS[form.action]} this?`}
        </button>
      </div>{/if}
  {/if}
</SidePanel>
