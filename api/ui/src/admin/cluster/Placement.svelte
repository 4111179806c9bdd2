<script lang="ts">
  import { formatBytes, formatList, formatNumber, formatWhen } from '../../core/format';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { scrubbing } from './actions';
  import { profileOf, useCluster } from './cluster';
  import PlacementMap from './PlacementMap.svelte';

  const cluster = useCluster();
  const checking = scrubbing();
</script>

<Screen
  title={t`Placement`}
  subtitle={t`Each square is a placement group: a set of devices that store data together.`}
>
  <Loaded resource={cluster}>
    {#snippet children({ status })}
      {#each status.pools as pool (pool.id)}
        <section class="section">
          <h2>
            {profileOf(pool)}
            <span class="detail">
              {formatList(
                status.datasources.filter((row) => row.pool === pool.id).map(({ name }) => name),
              )}
            </span>
          </h2>
          <PlacementMap pool={pool.id} {status} />
        </section>
      {/each}
      <section class="section">
        <h2>{t`Scrub`}</h2>
        <Table
          label={t`Scrub`}
          columns={[t`Group`, t`Last finished`, t`This pass`, t`Damaged or missing shards`]}
          rows={status.scrubs}
        >
          {#snippet cells(scrub)}
            <td class="strong">{status.groups.find(({ id }) => id === scrub.group)?.name}</td>
            <td>{scrub.finished_at ? formatWhen(scrub.finished_at) : t`Never`}</td>
            <td>
              {#if scrub.total_bytes}{t`${formatBytes(scrub.done_bytes)} of ${formatBytes(scrub.total_bytes)}`}{:else}–{/if}
            </td>
            <td>{formatNumber(scrub.damaged_shards + scrub.absent_shards)}</td>
          {/snippet}
        </Table>
        <div><button class="btn" onclick={checking.run}>{checking.label}</button></div>
      </section>
    {/snippet}
  </Loaded>
</Screen>
