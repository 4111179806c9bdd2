<script lang="ts">
  import { formatNumber } from '../core/format';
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
      label="Previous page"
      disabled={offset === 0}
      onclick={() => (offset -= size)}
    />
    {formatNumber(offset + 1)}–{formatNumber(Math.min(offset + size, total))} of {formatNumber(
      total,
    )}
    <IconButton
      icon="right"
      label="Next page"
      disabled={offset + size >= total}
      onclick={() => (offset += size)}
    />
  </div>
{/if}
