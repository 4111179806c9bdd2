<script lang="ts">
  import { get } from '../../core/api';
  import { formatBytes, plural } from '../../core/format';
  import { openDialog, report } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Table from '../../ui/Table.svelte';
  import { changingProfile, freezing } from '../cluster/actions';
  import { profileOf, type Status } from '../cluster/cluster';
  import { editing } from '../menu';
  import State from '../State.svelte';
  import DatasourceDialog from './DatasourceDialog.svelte';
  import OldVersions from './OldVersions.svelte';
  import { listPolicies, pausingRemoval } from './versioning';

  let { status }: { status: Status } = $props();

  const edit = (name: string) =>
    report(t`The datasource couldn’t be loaded`, async () => {
      const datasource = await get<Schema<'objectDataSource'>>(`/a/config/datasource/${name}`);
      openDialog(DatasourceDialog, { datasource, policies: await listPolicies() });
    });
</script>

<Table
  label={t`Datasources`}
  columns={[t`Name`, t`Profile`, t`Files`, t`Stored`, t`Versioning`, t`Raft group`]}
  rows={status.datasources}
  menu={(row) => ({
    name: row.name,
    entries: [
      editing(() => edit(row.name)),
      changingProfile(row.name),
      freezing(row.name, !row.frozen),
      pausingRemoval(row),
    ],
  })}
>
  {#snippet cells(row)}
    {const pool = $derived(status.pools.find(({ id }) => id === row.pool))}
    <td class="strong">
      {row.name}
      {#if row.frozen}<span class="chip chip-flat">{t`frozen`}</span>{/if}
    </td>
    <td>
      {pool && profileOf(pool)}
      {#if pool?.automatic}<span class="chip chip-flat">{t`auto`}</span>{/if}
    </td>
    <td>
      {#if row.available}{formatBytes(row.logical_bytes)}
        <span class="soft">{t`in ${plural(row.entries, 'item')}`}</span>{:else}<State
          tone="bad"
          text={t`doesn’t respond`}
        />{/if}
    </td>
    <td>
      {row.available ? formatBytes(row.stored_bytes) : t`unknown`}
      {#if row.quota_bytes}<span class="soft">{t`of ${formatBytes(row.quota_bytes)}`}</span>{/if}
    </td>
    <td>
      {row.policy}
      {#if row.pruning_paused}<span class="chip chip-flat">{t`paused`}</span>{/if}
      {#if row.available}<span class="detail">
          {plural(row.versions, 'version')} · <OldVersions {row} />
        </span>{/if}
    </td>
    <td>
      {const voters = $derived(status.groups.find(({ id }) => id === row.id)?.voters ?? [])}
      {const online = $derived(
        status.nodes.filter(({ id, alive }) => alive && voters.includes(id)).length,
      )}
      <State
        tone={online * 2 <= voters.length ? 'bad' : online < voters.length ? 'warn' : 'good'}
        text={t`${online} of ${voters.length} voters online`}
      />
    </td>
  {/snippet}
</Table>
