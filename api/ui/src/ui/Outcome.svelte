<script lang="ts">
  import type { Snippet } from 'svelte';
  import Icon from './Icon.svelte';

  let { icon = 'info', children }: { icon?: string; children: Snippet } = $props();
</script>

<p class="outcome" aria-live="polite"><Icon name={icon} /><span>{@render children()}</span></p>
