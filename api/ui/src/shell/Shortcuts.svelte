<script lang="ts">
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';

  let { onclose }: { onclose: () => void } = $props();

  const SHORTCUTS = {
    [t`Arrows, Home, End`]: t`Move, or select with Shift`,
    [t`Letters`]: t`Jump to a name`,
    'Enter, Backspace': t`Open, go to the parent folder`,
    Space: t`Preview`,
    'Ctrl+Space, Ctrl+A': t`Select one more, select all`,
    'Ctrl+C, Ctrl+X, Ctrl+V': t`Copy, cut, paste`,
    'F2, Del': t`Rename, delete`,
    '.': t`Open the menu`,
    'i, t, f': t`Details, time travel, filter (type a capital to jump instead)`,
    '/': t`Search`,
    'g f, g s, g r': t`Go to files, favourites, recent files`,
    'g a, g l, g c': t`Go to activity, links, contacts`,
    Esc: t`Close, or clear the selection`,
  };
</script>

<Dialog title={t`Keyboard shortcuts`} {onclose}>
  <dl class="facts">
    {#each Object.entries(SHORTCUTS) as [keys, effect] (keys)}
      <dt class="line wrap">
        {#each keys.split(', ') as key (key)}<kbd>{key}</kbd>{/each}
      </dt>
      <dd>{effect}</dd>
    {/each}
  </dl>
</Dialog>
