<script lang="ts">
  import { formatBytes, formatList, plural } from '../../core/format';
  import { t } from '../../language/language';
  import Level from '../../ui/Level.svelte';
  import {
    countOf,
    isUnreachable,
    limitsOf,
    queuedOf,
    spaceOf,
    sum,
    type Overview,
  } from './cluster';
  import Forecast from './Forecast.svelte';
  import Progress from './Progress.svelte';
  import Transfers from './Transfers.svelte';

  let { overview }: { overview: Overview } = $props();

  const { status, tolerance } = $derived(overview);
  const margin = $derived(status.can_fail);
  const space = $derived(spaceOf(status.devices));
  const foreign = $derived(space.total - space.free - status.disk.total_bytes);
  const queued = $derived(queuedOf(status));
  const zones = $derived(status.zone_can_fail);
  const usable = $derived(status.usable_bytes);
  const used = $derived(usable == null ? 0 : 1 - usable / (status.room.capacity_bytes || 1));
  const limits = $derived(usable == null ? [] : limitsOf(status));
  const isWaiting = $derived(status.devices.some(isUnreachable));
</script>

<div class="panels">
  <section class="panel" aria-label={t`Repair`}>
    <h2><a href="/admin/placement">{t`Repair and rebalancing`}</a></h2>
    {#if status.progress}<Progress progress={status.progress} />{:else}<p class="big">
        {#if queued}{t`${plural(queued, 'chunk')} to repair`}{:else}{t`Nothing queued`}{/if}
      </p>{/if}
    <Transfers {status} />
    <p class="small soft">
      {#if isWaiting}{t`Skep waits for offline hardware to return.`}
        <a class="textlink" href="/admin/nodes">{t`Declare it lost to rebuild its data now.`}</a>
      {:else if queued}{t`The most endangered chunks are repaired first.`}
      {:else if status.progress}{t`Data is moving to where it now belongs.`}
      {:else}{t`Skep rebuilds missing or damaged data by itself when it finds any.`}{/if}
    </p>
  </section>
  <section class="panel" aria-label={t`Can fail without an outage`}>
    <h2>{t`Can fail without an outage`}</h2>
    <p class={['big', { 'is-bad': !margin?.now }]}>
      {!margin?.now
        ? t`Nothing`
        : queued
          ? t`At most ${countOf(margin.now, margin.domain)}`
          : countOf(margin.now, margin.domain)}
    </p>
    {#if zones}<p class={['strong', !zones.now && (zones.healthy ? 'is-warn' : 'is-bad')]}>
        {#if zones.now}{t`Or all nodes of any one zone.`}
        {:else if zones.healthy}{t`No whole zone, until everything is back and all data has moved.`}
        {:else}{t`The cluster doesn’t survive the loss of a whole zone.`}{/if}
      </p>{/if}
    <p class="small soft">
      {#if margin?.healthy && margin.now !== margin.healthy}{t`${countOf(
          margin.healthy,
          margin.domain,
        )} once everything is back, has room and is repaired.`}{/if}
      <a class="textlink" href="/admin/groups">
        {#if tolerance.voters == null}{t`A Raft group has no quorum.`}{:else if margin?.domain === 'device'}{t`This does not count the disks of data folders.`}{:else}{t`This holds for both contents and metadata.`}{/if}
      </a>
    </p>
  </section>
  <section class="panel" aria-label={t`Capacity`}>
    <h2>{t`Capacity`}</h2>
    <p class="big">
      {#if usable == null}{t`Unknown`}{:else}{t`${formatBytes(usable)} free`}
        <small>{t`of ${formatBytes(status.room.capacity_bytes)} for files`}</small>{/if}
    </p>
    <Level value={used} label={t`Used room for files`} bad={used > 0.9} />
    {#if limits.length}<p class="small">
        {t`These fill up first, so new disks belong there: ${formatList(limits)}.`}
      </p>{/if}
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
