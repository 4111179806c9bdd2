<script lang="ts">
  import { untrack } from 'svelte';
  import { formatBytes, formatDuration } from '../../core/format';
  import { t } from '../../language/language';
  import Level from '../../ui/Level.svelte';
  import type { Status } from './cluster';

  let { progress }: { progress: NonNullable<Status['progress']> } = $props();

  const { done_bytes: done, total_bytes: total, seconds_left: seconds } = $derived(progress);
  const percent = $derived(Math.min(100, Math.floor((100 * done) / (total || 1))));
  const firstTotal = untrack(() => total);
</script>

<p class="big">{percent}% <small>{t`${formatBytes(done)} of ${formatBytes(total)}`}</small></p>
<Level value={percent / 100} label={t`Progress`} />
<p class="small soft">
  {#if progress.paused}<a class="textlink" href="/admin/services">{t`Paused`}</a>
  {:else if seconds != null}{t`${formatBytes(progress.bytes_per_second)}/s · ${formatDuration(seconds)} left`}
  {:else}{t`The time left isn’t known yet.`}{/if}
  {#if total > firstTotal}<span class="detail">
      {t`The total grew by ${formatBytes(total - firstTotal)}.`}
    </span>{/if}
</p>
