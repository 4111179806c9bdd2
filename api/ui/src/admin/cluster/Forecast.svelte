<script lang="ts">
  import { formatBytes, formatDate } from '../../core/format';
  import { t } from '../../language/language';
  import type { Overview } from './cluster';

  const DAYS_MAX = 5 * 365;
  const URGENT_DAYS = 30;
  let { overview }: { overview: Overview } = $props();

  const { growth, room, usable_bytes } = $derived(overview.status);
  const daily = $derived(growth?.bytes_per_day ?? 0);
  const days = $derived(usable_bytes == null ? Infinity : room.with_parity_bytes / daily);
</script>

<p class={['small', days < URGENT_DAYS ? 'is-bad strong' : 'soft']}>
  {#if !growth || usable_bytes == null}{t`A forecast needs a day of measurements.`}
  {:else if !daily}{t`The data isn’t growing.`}
  {:else if days > DAYS_MAX}{t`At ${formatBytes(daily)} a day, the space lasts for more than five years.`}
  {:else}{t`At ${formatBytes(daily)} a day, the space lasts until about ${formatDate(overview.time + days * 86_400)}.`}{/if}
</p>
