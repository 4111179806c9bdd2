<script lang="ts">
  import Dialog from '../ui/Dialog.svelte';

  let { onclose }: { onclose: () => void } = $props();

  const SHORTCUTS = {
    'Arrows, Home, End': 'Move, or select with Shift',
    Letters: 'Jump to a name',
    'Enter, Backspace': 'Open, go to the parent folder',
    Space: 'Preview',
    'Ctrl+Space, Ctrl+A': 'Select one more, select all',
    'Ctrl+C, Ctrl+X, Ctrl+V': 'Copy, cut, paste',
    'F2, Del': 'Rename, delete',
    '.': 'Open the menu',
    'i, t, f': 'Details, time travel, filter (type a capital to jump instead)',
    '/': 'Search',
    Esc: 'Close, or clear the selection',
  };
</script>

<Dialog title="Keyboard shortcuts" {onclose}>
  <dl class="facts">
    {#each Object.entries(SHORTCUTS) as [keys, effect] (keys)}
      <dt class="line wrap">
        {#each keys.split(', ') as key (key)}<kbd>{key}</kbd>{/each}
      </dt>
      <dd>{effect}</dd>
    {/each}
  </dl>
</Dialog>
