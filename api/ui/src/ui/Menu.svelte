<script lang="ts">
  import { onMount } from 'svelte';
  import { report, type MenuEntry, type OpenMenu } from '../core/overlays.svelte';
  import { isRightToLeft, t } from '../language/language';
  import Icon from './Icon.svelte';

  let { menu, onclose }: { menu: OpenMenu; onclose: () => void } = $props();

  const MARGIN = 8;
  const opener = document.activeElement as HTMLElement | null;
  let element: HTMLElement;

  onMount(() => {
    // Everything outside an open dialog is inert.
    opener?.closest('dialog')?.append(element);
    element.showPopover();
    const fit = (wanted: number, room: number) =>
      `${Math.max(MARGIN, Math.min(wanted, room - MARGIN))}px`;
    element.style.left = fit(
      menu.x - (isRightToLeft ? element.offsetWidth : 0),
      innerWidth - element.offsetWidth,
    );
    element.style.top = fit(menu.y, innerHeight - element.offsetHeight);
    element.querySelector('button')?.focus();
  });

  function close() {
    opener?.focus();
    onclose();
  }

  function choose(entry: MenuEntry) {
    close();
    void report(t`That didn't work`, entry.run);
  }

  function onkeydown(event: KeyboardEvent) {
    const buttons = [...element.querySelectorAll('button')];
    const from = buttons.indexOf(event.target as HTMLButtonElement);
    const to = { ArrowDown: from + 1, ArrowUp: from - 1, Home: 0, End: -1 }[event.key];
    if (to !== undefined) buttons.at(to % buttons.length)?.focus();
    else if (event.key === 'Escape' || event.key === 'Tab') close();
    else return;
    event.preventDefault();
  }
</script>

<svelte:window onpointerdown={(event) => element.contains(event.target as Node) || close()} />

<div
  class="menu"
  role="menu"
  popover="manual"
  tabindex="0"
  aria-label={menu.label}
  bind:this={element}
  {onkeydown}
>
  {#each menu.groups as group, index (group)}
    {#if index > 0}<hr />{/if}
    {#each group as entry (entry)}
      <button
        type="button"
        role="menuitem"
        tabindex="-1"
        class={[entry.danger && 'btn-bad']}
        onclick={() => choose(entry)}
      >
        <Icon name={entry.icon} />{entry.label}
        {#if entry.keys}<kbd class="only-wide" aria-hidden="true">{entry.keys}</kbd>{/if}
      </button>
    {/each}
  {/each}
</div>

<style>
  .menu {
    max-block-size: calc(100dvh - 16px);
  }
  .menu button {
    min-block-size: var(--control);
  }
</style>
