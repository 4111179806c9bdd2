<!-- The main part of a screen: a title with buttons, optional tabs, and one scrolling area. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  interface Props {
    title: string;
    subtitle?: string;
    actions?: Snippet;
    tabs?: Snippet;
    children: Snippet;
  }
  let { title, subtitle, actions, tabs, children }: Props = $props();
</script>

<main class="main">
  <header class="place">
    <div class="grow">
      <h1>{title}</h1>
      {#if subtitle}<p class="small soft">{subtitle}</p>{/if}
    </div>
    {@render actions?.()}
  </header>
  {#if tabs}<div class="bar bar-tabs">{@render tabs()}</div>{/if}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
  <div class="scroll page" tabindex="0">{@render children()}</div>
</main>
