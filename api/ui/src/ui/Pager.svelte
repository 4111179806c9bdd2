<script lang="ts">
  import { formatNumber } from '../core/format';
  import { t } from '../language/language';
  import IconButton from './IconButton.svelte';

  let {
    offset = $bindable(),
    size,
    total,
  }: { offset: number; size: number; total: number } = $props();
</script>

{#if total > size || offset > 0}
  <div class="line small soft">
    <IconButton
      icon="left"
      label={t`Previous page`}
      disabled={offset === 0}
      onclick={() => (offset -= size)}
    />
    {t`${formatNumber(offset + 1)}–${formatNumber(Math.min(offset + size, total))} of ${formatNumber(
      total,
    )}`}
    <IconButton
      icon="right"
      label={t`Next page`}
      disabled={offset + size >= total}
      onclick={() => (offset += size)}
    />
  </div>
{/if}
