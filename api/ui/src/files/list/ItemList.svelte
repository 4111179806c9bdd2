<!-- A list or grid of any length. It keeps the focus itself, and its active row stays mounted. -->
<script lang="ts">
  import { onMount, untrack, type Snippet } from 'svelte';
  import Icon from '../../ui/Icon.svelte';
  import { dropTarget, startDrag } from '../drag';
  import type { Item } from '../item';
  import { pendingText } from '../operations';
  import { folded, type Order } from '../order';
  import type { Selection } from '../selection.svelte';
  import RowCells from './RowCells.svelte';
  import TileCell from './TileCell.svelte';
  import { windowOf } from './window';

  interface Props {
    label: string;
    items: Item[];
    selection: Selection;
    order?: Order;
    isGrid: boolean;
    isStale?: boolean;
    /** The title of the last column, whose contents `cell` draws. */
    column: string;
    cell: Snippet<[Item]>;
    onopen: (item: Item) => void;
    onmenu: (event: Event, anchor: Element) => void;
  }
  let {
    label,
    items,
    selection,
    order = $bindable(),
    isGrid,
    isStale,
    column,
    cell,
    onopen,
    onmenu,
  }: Props = $props();

  const TILE_WIDTH_MIN = 176;
  const CAPTION_HEIGHT = 52;
  const TYPING_MS = 1000;
  const SORTABLE = [
    ['name', 'Name'],
    ['size', 'Size'],
    ['modified', 'Changed'],
  ] as const;

  let grid: HTMLElement;
  let [width, height, headHeight, rowHeight, scrollTop] = $state([0, 0, 0, 0, 0]);
  let [typed, typedAt, isTouch] = ['', -Infinity, false];

  const perLine = $derived(isGrid ? Math.max(1, Math.floor(width / TILE_WIDTH_MIN)) : 1);
  const lineHeight = $derived(
    isGrid ? Math.round((width / perLine) * 0.75) + CAPTION_HEIGHT : rowHeight || 40,
  );
  const lineOf = (index: number) => Math.floor(index / perLine);
  const view = $derived(
    windowOf({
      lines: Math.ceil(items.length / perLine),
      lineHeight,
      height: height - headHeight,
      scrollTop,
    }),
  );
  const drawn = $derived.by(() => {
    const [first, end] = [view.first * perLine, Math.min(view.end * perLine, items.length)];
    const indexes = new Set(Array.from({ length: end - first }, (_, offset) => first + offset));
    if (selection.active >= 0) indexes.add(selection.active);
    return [...indexes].sort((a, b) => a - b).map((index) => ({ index, item: items[index] }));
  });
  const activeId = $derived(items[selection.active]?.id);

  function reveal() {
    if (selection.active >= 0)
      scrollTop = grid.scrollTop = view.scrollTopFor(lineOf(selection.active));
  }

  // Live updates change the active row's index, but must not move the view.
  $effect(() => {
    if (activeId && height && lineHeight) untrack(reveal);
  });

  onMount(() => {
    if (document.activeElement === document.body) grid.focus();
  });

  export const focus = () => grid.focus();

  function onkeydown(event: KeyboardEvent) {
    if (event.target !== grid || event.altKey) return;
    const [item, hasControl] = [items[selection.active], event.ctrlKey || event.metaKey];
    const target = items[indexAfter(event.key) ?? -1];
    if (target) {
      selection[event.shiftKey ? 'extendTo' : hasControl ? 'focus' : 'only'](target);
      reveal();
    } else if (!hasControl && isJump(event)) jump(event);
    else if (!item) return;
    else if (event.key === 'Enter') onopen(item);
    else if (event.key === ' ' && hasControl) selection.toggle(item);
    else if (['.', 'ContextMenu'].includes(event.key) || (event.shiftKey && event.key === 'F10')) {
      showMenu(event, item, grid.querySelector('.is-active .name')!);
    } else return;
    event.preventDefault();
  }

  function indexAfter(key: string) {
    const page = Math.max(1, Math.floor(height / lineHeight) - 1) * perLine;
    const forward = !isGrid ? 0 : grid.matches(':dir(rtl)') ? -1 : 1;
    const down = selection.active < 0 ? 1 : perLine;
    const step = {
      ArrowUp: -down,
      ArrowDown: down,
      PageUp: -page,
      PageDown: page,
      Home: -Infinity,
      End: Infinity,
      ArrowLeft: -forward,
      ArrowRight: forward,
    }[key];
    if (!step) return;
    typedAt = -Infinity;
    return Math.max(0, Math.min(selection.active + step, items.length - 1));
  }

  /** Returns true for a letter of a name. Shortcuts cannot begin a name, but can continue one. */
  const isJump = ({ key, timeStamp }: KeyboardEvent) =>
    key.length === 1 && (timeStamp - typedAt < TYPING_MS || !' ./?fit'.includes(key));

  function jump({ key, timeStamp }: KeyboardEvent) {
    typed = (timeStamp - typedAt < TYPING_MS ? typed : '') + folded(key);
    const found = items.find(({ name }) => folded(name).startsWith(typed));
    if (found) selection.only(found);
    typedAt = performance.now();
  }

  function click(event: MouseEvent, item: Item) {
    const hit = (selector: string) => (event.target as Element).closest(selector);
    if (hit('a')) event.preventDefault();
    grid.focus();
    typedAt = -Infinity;
    if (hit('.more')) showMenu(event, item, hit('.more')!);
    else if (hit('.c-pick') && !event.shiftKey) selection.toggle(item);
    else if (event.shiftKey) selection.extendTo(item);
    else if (event.ctrlKey || event.metaKey || (isTouch && selection.items.length))
      selection.toggle(item);
    else if (isTouch) onopen(item);
    else if (event.detail < 2) {
      selection.only(item);
      if (hit('a')) onopen(item);
    }
    // The second click on a folder's name can land on a row of the folder that the first opened.
    else if (selection.has(item)) onopen(item);
  }

  function showMenu(event: Event, item: Item, anchor: Element) {
    event.preventDefault();
    grid.focus();
    if (isTouch && event.type === 'contextmenu') return selection.toggle(item);
    if (!selection.has(item)) selection.only(item);
    onmenu(event, anchor);
  }

  function sortBy(by: Order['by']) {
    order = { by, descending: order?.by === by ? !order.descending : by !== 'name' };
  }
</script>

<div class="probe" bind:offsetHeight={rowHeight}></div>
<div
  class={[
    'list scroll',
    isStale && 'stale',
    isGrid && 'is-grid',
    column !== 'By' && 'has-wide-column',
  ]}
  role="grid"
  tabindex="0"
  aria-label={label}
  aria-multiselectable="true"
  aria-rowcount={items.length + 1}
  aria-activedescendant={activeId && `row-${activeId}`}
  bind:this={grid}
  bind:clientWidth={width}
  bind:clientHeight={height}
  onscroll={() => (scrollTop = grid.scrollTop)}
  onpointerdown={(event) => (isTouch = event.pointerType === 'touch')}
  {onkeydown}
>
  <div class="cols" role="row" aria-rowindex="1" bind:offsetHeight={headHeight}>
    <span role="columnheader"><span class="unseen">Selected</span></span>
    {#each SORTABLE as [by, title] (by)}
      {const direction = $derived(
        order?.by !== by ? undefined : order.descending ? 'descending' : 'ascending',
      )}
      <span role="columnheader" aria-sort={direction}>
        <button onclick={() => sortBy(by)}>
          {title}{#if direction}<Icon small name={order?.descending ? 'down' : 'up'} />{/if}
        </button>
      </span>
    {/each}
    <span role="columnheader" class="only-wide" hidden={isGrid}>{column}</span>
    <span role="columnheader"><span class="unseen">Actions</span></span>
  </div>
  <div class="lines" role="rowgroup" style:block-size="{view.scrollHeight}px">
    {#each drawn as { item, index } (item.path)}
      {const isSelected = $derived(selection.has(item))}
      {const folder = $derived(item.isFolder && !item.at ? item.path : undefined)}
      <!-- svelte-ignore a11y_click_events_have_key_events, a11y_interactive_supports_focus -->
      <div
        class={[
          isGrid ? 'tile' : 'row',
          item.id === activeId && 'is-active',
          pendingText(item) && 'is-pending',
        ]}
        role="row"
        id="row-{item.id}"
        aria-rowindex={index + 2}
        aria-selected={isSelected}
        draggable="true"
        style:inset-block-start="{view.offsetOf(lineOf(index))}px"
        style:inset-inline-start="{((index % perLine) * 100) / perLine}%"
        style:inline-size="{100 / perLine}%"
        style:block-size="{lineHeight}px"
        onclick={(event) => click(event, item)}
        oncontextmenu={(event) => showMenu(event, item, grid)}
        ondragstart={(event) => startDrag(event, isSelected ? selection.items : [item])}
        {@attach dropTarget(folder)}
      >
        {#if isGrid}<TileCell {item} {isSelected} />{:else}<RowCells
            {item}
            {isSelected}
            {cell}
          />{/if}
      </div>
    {/each}
  </div>
</div>

<style>
  .probe {
    position: absolute;
    block-size: var(--row);
  }
  .list {
    --last: 96px;
    --cols: 30px minmax(0, 1fr) 86px 100px var(--last) 30px;
    display: block;
    overflow-anchor: none;
    user-select: none;
  }
  .has-wide-column {
    --last: 28%;
  }
  .cols {
    position: sticky;
    inset-block-start: 0;
    z-index: 2;
    clip-path: none;
    background: var(--sheet);
  }
  .list:focus-visible:not([aria-activedescendant]) .cols {
    border-color: var(--line-control);
  }
  /* Tiles follow the width, so a scroll bar that comes and goes would make them flicker. */
  .is-grid {
    scrollbar-gutter: stable;
  }
  .is-grid .cols {
    --cols: 4px 64px 72px 90px 0;
  }
  .lines {
    position: relative;
    margin-inline: var(--s2);
    overflow: clip;
  }
  .row,
  .tile {
    position: absolute;
    margin: 0;
  }
  .tile {
    padding: var(--s2);
  }
  .list:focus-visible .tile.is-active {
    box-shadow: inset 0 0 0 2px var(--focus);
  }
  @media (width < 640px) {
    .probe {
      block-size: 56px;
    }
    .has-wide-column :global(.c-when) {
      display: none;
    }
    .cols {
      --cols: 4px 64px 72px 90px 0;
    }
  }
</style>
