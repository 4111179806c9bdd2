<script lang="ts">
  import type { Snippet } from 'svelte';
  import Icon from './Icon.svelte';

  interface Props {
    icon: string;
    title: string;
    text?: string;
    children?: Snippet;
  }
  let { icon, title, text, children }: Props = $props();
</script>

<div class="empty grow">
  <Icon name={icon} class="kind-{icon}" />
  <h2>{title}</h2>
  {#if text}<p>{text}</p>{/if}
  {#if children}<span class="line wrap">{@render children()}</span>{/if}
</div>
