<script lang="ts">
  import type { Snippet } from 'svelte';
  import Icon from './Icon.svelte';

  let { label, children }: { label: string; children: Snippet } = $props();
  let open = $state(false);
</script>

<details class="fold" bind:open>
  <summary><Icon name="right" small />{label}</summary>
  {#if open}<div class="section">{@render children()}</div>{/if}
</details>

<style>
  .section {
    padding-block: var(--s2);
  }
</style>
