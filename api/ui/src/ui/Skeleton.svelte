<script lang="ts">
  import { t } from '../language/language';

  const WIDTHS = [40, 55, 30, 48, 36];
</script>

<div class="grow" role="status" aria-label={t`Loading`}>
  {#each WIDTHS as width (width)}
    <p class="line">
      <span class="bone bone-i"></span><span class="bone" style:inline-size="{width}%"></span>
    </p>
  {/each}
</div>

<style>
  div {
    padding: var(--s2) var(--s4);
    animation: appear var(--calm) 150ms backwards;
  }
  p {
    block-size: var(--row);
  }
  @keyframes appear {
    from {
      opacity: 0;
    }
  }
</style>
