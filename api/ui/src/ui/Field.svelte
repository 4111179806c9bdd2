<script lang="ts">
  import type { Snippet } from 'svelte';

  let { label, hint, children }: { label: string; hint?: string; children: Snippet } = $props();
  const id = $props.id();

  function connect(field: HTMLElement) {
    const control = field.querySelector('input, select, textarea');
    control?.setAttribute('id', id);
    if (hint) control?.setAttribute('aria-describedby', `${id}-hint`);
  }
</script>

<div class="field" {@attach connect}>
  <label for={id}>{label}</label>
  {@render children()}
  {#if hint}<p class="tiny soft" id="{id}-hint">{hint}</p>{/if}
</div>

<style>
  .field {
    align-content: start;
  }
</style>
