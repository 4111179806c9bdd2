<script lang="ts">
  import { get, post } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatBytes, formatList, formatWhen } from '../../core/format';
  import { openDialog, report, toast } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { useCluster } from '../cluster/cluster';
  import { asking } from '../menu';
  import State from '../State.svelte';
  import ReleaseDialog from './ReleaseDialog.svelte';
  import SettingsForm from './SettingsForm.svelte';

  const PATH = '/a/skep/scan';
  const cluster = useCluster();
  const scanning = liveResource((signal) =>
    get<Schema<'ScanStatus'>>(`${PATH}/status`, { signal }),
  );

  /** The datasource of the buckets is exempt even before it exists. */
  function datasourceOptions() {
    const names = cluster.value?.status.datasources.map(({ name }) => name) ?? [];
    return Object.fromEntries([...names, 'buckets'].map((name) => [name, name]));
  }

  const unread = (weakness: string) => t`Files can pass unread, because the scanner ${weakness}`;

  const testConnection = (Address: string) =>
    report(t`The scanner doesn’t work`, async () => {
      const { Version, Weakness } = await post<Schema<'ScannerVersion'>>(`${PATH}/test`, {
        Address,
      });
      if (Weakness) throw new Error(unread(Weakness));
      toast(t`The scanner works: ${Version}`);
    });

  const scanAgain = () =>
    openDialog(ChangeDialog, {
      title: t`Scan all files again`,
      action: t`Start scanning`,
      text: t`This reads every version of every file in the background, so it can take long.`,
      calls: [['POST', `${PATH}/again`, {}]],
      command: skep('scan', 'again'),
    });

  const scanBlocked = () =>
    openDialog(ChangeDialog, {
      title: t`Scan blocked files again`,
      action: t`Start scanning`,
      text: t`Files that the scanner finds clean now can be opened again. Use this after a false alarm has been withdrawn.`,
      calls: [['POST', `${PATH}/again`, { Infected: true }]],
      command: skep('scan', 'again', '--infected'),
    });

  const menuOf =
    (isInfected: boolean) =>
    ({ Id, Path, Name }: Schema<'ScanFinding'>) => ({
      name: Path || Id,
      entries: [
        asking({
          label: t`Release`,
          icon: 'check',
          name: Path || Id,
          text: isInfected
            ? t`The scanner has found ${Name} in it. Everybody with access can download this file and its copies again, and no later scan blocks it.`
            : t`Everybody with access can download this file and its copies, although it may be harmful. No later scan blocks it.`,
          call: ['POST', `${PATH}/release/${Id}`, {}],
          command: skep('scan', 'release', Id, '--yes'),
        }),
      ],
    });
</script>

{#snippet cells(finding: Schema<'ScanFinding'>)}
  <td class="strong anywhere">
    {finding.Path || t`A deleted file, of which copies may remain`}
    <span class="detail">{finding.Datasource} · {finding.Id}</span>
  </td>
  <td class="anywhere">{finding.Name}</td>
  <td>{finding.Author || '–'}</td>
  <td class="nobreak">{formatWhen(Date.parse(finding.FoundAt) / 1000)}</td>
{/snippet}

<Screen
  title={t`Virus scanning`}
  subtitle={t`A blocked file stays listed, but nobody can open it until you release it.`}
>
  {#snippet actions()}
    {#if scanning.value?.Enabled}
      <button class="btn" onclick={scanAgain}>{t`Scan all files again`}</button>
    {/if}
  {/snippet}
  <Loaded resource={scanning}>
    {#snippet children(status: Schema<'ScanStatus'>)}
      <p class="anywhere">
        {#if !status.Enabled}<span class="soft">{t`Scanning is off.`}</span>
        {:else if status.Error}
          <State tone="bad" text={t`Unscanned files can’t be opened: ${status.Error}`} />
        {:else}<State tone="good" text={t`The scanner works: ${status.Version}`} />{/if}
      </p>
      {#if status.MaxFileBytes}
        <p>{t`It reads files of up to ${formatBytes(status.MaxFileBytes)} whole.`}</p>
      {/if}
      {#if status.Weakness}
        <p class="anywhere"><State tone="warn" text={unread(status.Weakness)} /></p>
      {/if}
      {#if status.ScanningAgain.length}
        <p>{t`Files are being scanned again in ${formatList(status.ScanningAgain)}.`}</p>
      {/if}
      {#if status.Incomplete.length}
        <p>{t`There may be more blocked files in ${formatList(status.Incomplete)}.`}</p>
      {/if}
      <Table
        label={t`Infected files`}
        columns={[t`File`, t`Finding`, t`Uploaded by`, t`Found`]}
        rows={status.Findings}
        empty={t`No infected file is known.`}
        menu={menuOf(true)}
        {cells}
      />
      {#if status.Unscannable.length}
        <h2>{t`Blocked because they can’t be scanned`}</h2>
        <Table
          label={t`Blocked because they can’t be scanned`}
          columns={[t`File`, t`Reason`, t`Uploaded by`, t`Found`]}
          rows={status.Unscannable}
          menu={menuOf(false)}
          {cells}
        />
      {/if}
      <div class="line wrap">
        {#if status.Enabled && status.Findings.length + status.Unscannable.length}
          <button class="btn btn-s" onclick={scanBlocked}>{t`Scan blocked files again`}</button>
        {/if}
        {#if status.Address}
          <button class="btn btn-s" onclick={() => openDialog(ReleaseDialog, {})}>
            {t`Release by ID…`}
          </button>
        {/if}
      </div>
    {/snippet}
  </Loaded>
  <SettingsForm title={t`Scanner`} action={t`Save scanner settings`} path={PATH}>
    {#snippet fields(settings: {
      Enabled: boolean;
      Address: string;
      ExemptDatasources: string[];
      MaxBytes: number;
      RefuseUnscannable: boolean;
    })}
      <Checkbox label={t`Scan files for viruses`} bind:checked={settings.Enabled} />
      <TextField
        label={t`Address of clamd`}
        hint={t`The path of its socket on every node, such as /run/clamav/clamd.ctl, or a host and a port.`}
        bind:value={settings.Address}
      />
      <div>
        <button
          class="btn btn-s"
          type="button"
          disabled={!settings.Address}
          onclick={() => testConnection(settings.Address)}
        >
          {t`Test the connection`}
        </button>
      </div>
      <AmountField
        label={t`Largest piece to scan`}
        hint={t`A file that is too large for the scanner is scanned in pieces, if it may pass.`}
        unit="MB"
        placeholder=""
        bind:value={settings.MaxBytes}
      />
      <Checkbox
        label={t`Block files that can’t be scanned`}
        hint={t`Otherwise a file can pass although the scanner has not read all of it.`}
        bind:checked={settings.RefuseUnscannable}
      />
      <Checkboxes
        label={t`Datasources that aren’t scanned`}
        options={datasourceOptions()}
        bind:value={settings.ExemptDatasources}
      />
    {/snippet}
  </SettingsForm>
</Screen>
