<!-- Counts events over time. Dragging selects a period, which the fields beside it can do too. -->
<script lang="ts">
  import { query } from '../../core/api';
  import { formatDay, formatMoment, formatTime, plural } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';

  const HEIGHT = 50;
  interface Props {
    terms: string;
    unit: string;
    since: number;
    until: number;
    onselect: (since: number, until: number) => void;
  }
  let { terms, unit, since, until, onselect }: Props = $props();

  const chart = resource(
    (signal) =>
      query<Schema<'restTimeRangeResultCollection'>>(
        '/a/log/audit/chartdata',
        { Query: terms, TimeRangeType: unit },
        { signal },
      ),
    { everyMs: 30_000 },
  );
  const bins = $derived(chart.value?.Results ?? []);
  const most = $derived(Math.max(1, ...bins.map((bin) => bin.Count)));
  const percent = (index: number) => `${(100 * index) / bins.length}%`;

  let drag = $state<[number, number]>();
  const [from, to] = $derived(
    drag
      ? [bins[Math.min(...drag)].Start, bins[Math.max(...drag)].End]
      : [since, until || Infinity],
  );

  function finish() {
    if (drag) onselect(from, to);
    drag = undefined;
  }
</script>

<svelte:window onpointerup={finish} onpointercancel={() => (drag = undefined)} />

<svg class="brush" role="img" aria-label={t`The number of events over time`}>
  {#each bins as { Start, End, Count }, index (Start)}
    {const height = $derived(2 + ((HEIGHT - 2) * Count) / most)}
    <rect
      class={['bin', { on: Count && End > from && Start < to }]}
      x={percent(index)}
      y={HEIGHT - height}
      width={percent(0.85)}
      {height}
      rx="1"
    />
    {#if index % 6 === 0}<text x={percent(index)} y={HEIGHT + 16}>
        {(unit === 'H' ? formatTime : formatDay)(Start)}
      </text>{/if}
    <rect
      role="presentation"
      fill="transparent"
      x={percent(index)}
      width={percent(1)}
      height={HEIGHT}
      onpointerdown={() => (drag = [index, index])}
      onpointerenter={() => drag && (drag[1] = index)}
    >
      <title>{formatMoment(Start)}: {plural(Count, 'event')}</title>
    </rect>
  {/each}
</svg>
