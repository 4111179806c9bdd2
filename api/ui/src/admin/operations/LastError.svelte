<!-- The latest error among the reports of one service from several nodes. -->
<script lang="ts">
  import { formatWhen } from '../../core/format';
  import { nowSeconds } from '../../core/forms';
  import { t } from '../../language/language';
  import { nameOf, type Status, type Worker } from '../cluster/cluster';

  type Report = Pick<Worker, 'node' | 'last_error' | 'last_error_seconds_ago'>;
  let { reports, status }: { reports: Report[]; status: Status } = $props();

  const [failed] = $derived(
    reports
      .filter(({ last_error }) => last_error)
      .sort((a, b) => a.last_error_seconds_ago! - b.last_error_seconds_ago!),
  );
</script>

{#if failed}<span class="detail">
    {t`Last error on ${nameOf(status, failed.node)}, ${formatWhen(nowSeconds() - failed.last_error_seconds_ago!)}: ${failed.last_error}`}
  </span>{/if}
