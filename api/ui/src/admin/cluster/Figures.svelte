<script lang="ts">
  import { formatBytes, formatNumber, plural } from '../../core/format';
  import Level from '../../ui/Level.svelte';
  import { isUnreachable, spaceOf, sum, type Overview } from './cluster';

  let { overview }: { overview: Overview } = $props();

  const { status, tolerance } = $derived(overview);
  const weakest = $derived(tolerance.pools.toSorted((a, b) => (a.now ?? -1) - (b.now ?? -1))[0]);
  const chunks = $derived(
    Math.max(
      status.repair_queue,
      sum(status.datasources, (row) => row.chunks),
    ),
  );
  const space = $derived(spaceOf(status.devices));
  const foreign = $derived(space.total - space.free - status.disk.total_bytes);
  const isWaiting = $derived(status.devices.some(isUnreachable));
</script>

<div class="panels">
  <section class="panel" aria-label="Repair">
    <h2>Repair</h2>
    <p class="big">
      {#if status.repair_queue}{plural(status.repair_queue, 'chunk')}
        <small>of {formatNumber(chunks)} to repair</small>{:else}Nothing queued{/if}
    </p>
    {#if status.repair_queue}<Level
        value={1 - status.repair_queue / chunks}
        label="Chunks that need no repair"
      />{/if}
    <p class="small soft">
      {#if isWaiting}Skep waits for offline hardware to return. <a
          class="textlink"
          href="/admin/nodes"
        >
          Declare it lost
        </a> to rebuild its data elsewhere.
      {:else if status.repair_queue}The most endangered chunks are repaired first.
      {:else}Skep rebuilds missing or damaged data by itself when it finds any.{/if}
    </p>
  </section>
  <section class="panel" aria-label="Can fail without data loss">
    <h2>Can fail without data loss</h2>
    <p class={['big', { 'is-bad': !weakest?.now }]}>
      {weakest?.now
        ? `${status.repair_queue ? 'At most ' : ''}${plural(weakest.now, weakest.domain)}`
        : 'Nothing'}
    </p>
    <p class="small soft">
      {#if weakest?.healthy && weakest.now !== weakest.healthy}{plural(
          weakest.healthy,
          weakest.domain,
        )} once everything is back and repaired.{/if}
      The <a class="textlink" href="/admin/groups">Raft groups</a>
      {#if tolerance.voters == null}don’t all have a quorum.{:else if tolerance.voters}keep their
        quorum without {plural(tolerance.voters, 'node')}.{:else}need every remaining voter.{/if}
    </p>
  </section>
  <section class="panel" aria-label="Capacity">
    <h2>Capacity</h2>
    <p class="big">{formatBytes(space.free)} free <small>of {formatBytes(space.total)}</small></p>
    <Level value={space.share} label="Used disk space" bad={space.share > 0.9} />
    <p class="small soft">
      {formatBytes(sum(status.datasources, (row) => row.logical_bytes))} of files take {formatBytes(
        status.disk.total_bytes,
      )} with parity and old versions. {#if foreign > space.total / 10}Other data on the same disks
        takes {formatBytes(foreign)}.{/if}
    </p>
  </section>
</div>
