<script lang="ts">
  import { formatBytes, plural } from '../../core/format';
  import { t } from '../../language/language';
  import Level from '../../ui/Level.svelte';
  import { countOf, isUnreachable, spaceOf, sum, type Overview } from './cluster';
  import Forecast from './Forecast.svelte';
  import Progress from './Progress.svelte';
  import Transfers from './Transfers.svelte';

  let { overview }: { overview: Overview } = $props();

  const { status, tolerance } = $derived(overview);
  const margin = $derived(status.can_fail);
  const space = $derived(spaceOf(status.devices));
  const foreign = $derived(space.total - space.free - status.disk.total_bytes);
  const isWaiting = $derived(status.devices.some(isUnreachable));
</script>

<div class="panels">
  <section class="panel" aria-label={t`Repair`}>
    <h2><a href="/admin/placement">{t`Repair and rebalancing`}</a></h2>
    {#if status.progress}<Progress progress={status.progress} />{:else}<p class="big">
        {#if status.repair_queue}{t`${plural(status.repair_queue, 'chunk')} to repair`}{:else}{t`Nothing queued`}{/if}
      </p>{/if}
    <Transfers {status} />
    <p class="small soft">
      {#if isWaiting}{t`Skep waits for offline hardware to return.`}
        <a class="textlink" href="/admin/nodes">{t`Declare it lost to rebuild its data now.`}</a>
      {:else if status.repair_queue}{t`The most endangered chunks are repaired first.`}
      {:else if status.progress}{t`Data is moving to where it now belongs.`}
      {:else}{t`Skep rebuilds missing or damaged data by itself when it finds any.`}{/if}
    </p>
  </section>
  <section class="panel" aria-label={t`Can fail without an outage`}>
    <h2>{t`Can fail without an outage`}</h2>
    <p class={['big', { 'is-bad': !margin?.now }]}>
      {!margin?.now
        ? t`Nothing`
        : status.repair_queue
          ? t`At most ${countOf(margin.now, margin.domain)}`
          : countOf(margin.now, margin.domain)}
    </p>
    <p class="small soft">
      {#if margin?.healthy && margin.now !== margin.healthy}{t`${countOf(
          margin.healthy,
          margin.domain,
        )} once everything is back and repaired.`}{/if}
      <a class="textlink" href="/admin/groups">
        {#if tolerance.voters == null}{t`A Raft group has no quorum.`}{:else if margin?.domain === 'device'}{t`This does not count the disks of data folders.`}{:else}{t`This holds for both contents and metadata.`}{/if}
      </a>
    </p>
  </section>
  <section class="panel" aria-label={t`Capacity`}>
    <h2>{t`Capacity`}</h2>
    <p class="big">
      {t`${formatBytes(space.free)} free`} <small>{t`of ${formatBytes(space.total)}`}</small>
    </p>
    <Level value={space.share} label={t`Used disk space`} bad={space.share > 0.9} />
    <p class="small soft">
      {t`${formatBytes(sum(status.datasources, (row) => row.logical_bytes))} of files take ${formatBytes(
        status.disk.total_bytes,
      )} with parity and old versions.`}
      {#if foreign > space.total / 10}{t`Other data on the same disks takes ${formatBytes(foreign)}.`}{/if}
      {#if status.deleted_bytes}{t`Permanently deleted files take ${formatBytes(status.deleted_bytes)}. This command frees them:`}
        <code>skep purge</code>{/if}
    </p>
    <Forecast {overview} />
  </section>
</div>
