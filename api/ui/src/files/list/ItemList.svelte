<!-- A list or grid of any length. It keeps the focus itself, and its active row stays mounted. -->
<script lang="ts">
  import { onMount, tick, untrack, type Snippet } from 'svelte';
  import { formatMonth, plural } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { preferences } from '../../core/preferences.svelte';
  import { workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import { dropTarget, startDrag } from '../drag';
  import { iconOfWorkspace, type Item } from '../item';
  import { BY_NAME, folded, keyOf, type Order } from '../order';
  import type { Paging } from '../paging';
  import { isSaving, pendingText } from '../pending';
  import type { Selection } from '../selection.svelte';
  import { layoutOf } from './layout';
  import { pagedList } from './paged.svelte';
  import { periodsOf, type Period } from './periods';
  import RowCells from './RowCells.svelte';
  import TileCell from './TileCell.svelte';
  import ViewDialog from './ViewDialog.svelte';
  import { slotKeeper, windowOf } from './window';

  interface Props {
    label: string;
    items: Item[];
    /** This is set if `items` are only a stretch of the list. */
    paging?: Paging;
    selection: Selection;
    order?: Order;
    isGrid: boolean;
    isStale?: boolean;
    /** The title of the last column, whose contents `cell` draws. */
    column: string;
    isColumnNarrow?: boolean;
    cell: Snippet<[Item]>;
    onopen: (item: Item) => void;
    /** `isTransient` is true if a touch has selected the row only for this menu. */
    onmenu: (event: Event, anchor: Element, options: { isTransient: boolean }) => void;
    onmove: (scrollTop: number) => void;
  }
  let {
    label,
    items,
    paging,
    selection,
    order = $bindable(),
    isGrid,
    isStale,
    column,
    isColumnNarrow,
    cell,
    onopen,
    onmenu,
    onmove,
  }: Props = $props();

  const TILE_WIDTH_MIN = 176;
  const ALL_COLUMNS_WIDTH_MIN = 620;
  const CAPTION_HEIGHT = 52;
  const HEADING_HEIGHT = 32;
  const REST_MS = 100;
  const TYPING_MS = 1000;
  const sortable = $derived([
    ['name', t`Name`],
    ['size', t`Size`],
    ['modified', items[0]?.deletion ? t`Deleted` : t`Changed`],
  ] as const);

  let grid: HTMLElement;
  let isScrolling = $state(false);
  let restTimer: number;
  let [width, height, headHeight, rowHeight, scrollTop] = $state([0, 0, 0, 0, 0]);
  let [typed, typedAt, isTouch] = ['', -Infinity, false];

  // Indexes count from the start of the whole list.
  const skip = $derived(paging?.skip ?? 0);
  const total = $derived(paging?.total ?? items.length);
  const active = $derived(selection.active < 0 ? -1 : skip + selection.active);
  const shownOrder = $derived(paging ? BY_NAME : order);

  const workspace = $derived(workspaceOf(items[0]?.path ?? ''));
  const kind = $derived(workspace ? iconOfWorkspace(workspace) : 'workspace');
  // In a narrow list, one column makes room for the names.
  const hiddenColumns = $derived([
    ...(isColumnNarrow ? preferences.hiddenColumnsIn[kind] : []),
    ...(width && width < ALL_COLUMNS_WIDTH_MIN ? [isColumnNarrow ? 'author' : 'modified'] : []),
  ]);
  const perLine = $derived(isGrid ? Math.max(1, Math.floor(width / TILE_WIDTH_MIN)) : 1);
  const lineHeight = $derived(
    isGrid ? Math.round((width / perLine) * 0.75) + CAPTION_HEIGHT : rowHeight || 40,
  );
  const periods = $derived(
    isGrid && shownOrder
      ? periodsOf(items, { ...shownOrder, isMixed: !preferences.foldersFirst }, new Date())
      : undefined,
  );
  const heading = $derived(periods ? HEADING_HEIGHT / lineHeight : 0);
  const layout = $derived(
    layoutOf({ groups: periods ?? [{ start: 0, end: total }], perLine, heading }),
  );
  const view = $derived(
    windowOf({
      lines: layout.lines,
      lineHeight,
      height: height - headHeight,
      scrollTop,
    }),
  );
  const near = $derived(layout.itemsIn(view));
  const slotsFor = slotKeeper();
  const drawn = $derived.by(() => {
    const first = Math.max(near.start, skip);
    const end = Math.min(near.end, skip + items.length);
    const indexes = new Set(Array.from({ length: end - first }, (_, offset) => first + offset));
    if (active >= 0) indexes.add(active);
    const ordered = [...indexes].sort((a, b) => a - b);
    const keyAt = (index: number) => items[index - skip].id + items[index - skip].path;
    const slots = slotsFor(ordered.map(keyAt));
    const rows = ordered.map((index) => ({
      index,
      item: items[index - skip],
      slot: slots.get(keyAt(index))!,
    }));
    // Screen readers follow the order of the elements, but moving them can wait until the list rests.
    return isScrolling ? rows.sort((a, b) => a.slot - b.slot) : rows;
  });
  const activeId = $derived(items[selection.active]?.id);

  const paged = pagedList({
    paging: () => paging,
    items: () => items,
    inView: () => [near.start, near.end],
    reveal,
    select: (item) => selection.only(item),
  });

  function onscroll() {
    [scrollTop, isScrolling] = [grid.scrollTop, true];
    onmove(scrollTop);
    clearTimeout(restTimer);
    restTimer = window.setTimeout(rest, REST_MS);
  }

  /** Waits for a pressed button, because moving its row would swallow the click. */
  function rest() {
    if (grid?.matches(':active')) restTimer = window.setTimeout(rest, REST_MS);
    else isScrolling = false;
  }

  const isNear = (index: number) => index >= near.start && index < near.end;

  function titleOf({ key, start }: Period) {
    if (key === 'folders') return t`Folders`;
    return key === 'week' ? t`This week` : formatMonth(items[start].modified);
  }

  function reveal(index = active) {
    if (index >= 0) scrollTop = grid.scrollTop = view.scrollTopFor(layout.lineOf(index), heading);
  }

  // Live updates change the active row's index, but must not move the view. Neither must a
  // stretch that brings the active row back.
  $effect(() => {
    if (activeId && height && lineHeight) untrack(() => (!paging || isNear(active)) && reveal());
  });

  onMount(() => {
    if (document.activeElement === document.body) grid.focus();
  });

  export const focus = () => grid.focus();

  /** Scrolls to where the list was left, and makes a row active. A person's own scrolling wins. */
  export async function returnTo(top: number, row?: Item) {
    await tick();
    if (!grid || (grid.scrollTop > 0 && active < 0)) return;
    scrollTop = grid.scrollTop = top;
    if (!row) return;
    selection.focus(row);
    reveal();
  }

  function onkeydown(event: KeyboardEvent) {
    if (event.target !== grid || event.altKey) return;
    const [item, hasControl] = [items[selection.active], event.ctrlKey || event.metaKey];
    const index = indexAfter(event.key) ?? -1;
    const target = items[index - skip];
    if (target) {
      selection[event.shiftKey ? 'extendTo' : hasControl ? 'focus' : 'only'](target);
      reveal();
    } else if (index >= 0) paged.goTo(index);
    else if (!hasControl && isJump(event)) jump(event);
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
    const forward = grid.matches(':dir(rtl)') ? -1 : 1;
    const step = {
      ArrowUp: active < 0 ? -1 : layout.neighbourOf(active, 'above') - active,
      ArrowDown: active < 0 ? 1 : layout.neighbourOf(active, 'below') - active,
      PageUp: -page,
      PageDown: page,
      Home: -Infinity,
      End: Infinity,
      ...(isGrid && { ArrowLeft: -forward, ArrowRight: forward }),
    }[key];
    if (step === undefined) return;
    typedAt = -Infinity;
    const from = paging && active < 0 ? near.start - 1 : active;
    return Math.max(0, Math.min(from + step, total - 1));
  }

  /** Returns true for a letter of a name. Shortcuts cannot begin a name, but can continue one. */
  const isJump = ({ key, timeStamp }: KeyboardEvent) =>
    key.length === 1 && (timeStamp - typedAt < TYPING_MS || !' ./?fgit'.includes(key));

  function jump({ key, timeStamp }: KeyboardEvent) {
    typed = (timeStamp - typedAt < TYPING_MS ? typed : '') + (paging ? key : folded(key));
    const found = items.find((item) => keyOf(item).startsWith(typed));
    if (paging) paged.seek(typed);
    else if (found) selection.only(found);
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
    const isTransient = isTouch && !selection.has(item);
    if (!selection.has(item)) selection.only(item);
    onmenu(event, anchor, { isTransient });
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
    !isColumnNarrow && 'has-wide-column',
    !isGrid && hiddenColumns.map((name) => `without-${name}`),
  ]}
  role="grid"
  tabindex="0"
  aria-label={label}
  aria-multiselectable="true"
  aria-rowcount={total + 1}
  aria-busy={isSaving()}
  aria-activedescendant={activeId && `row-${activeId}`}
  bind:this={grid}
  bind:clientWidth={width}
  bind:clientHeight={height}
  {onscroll}
  onpointerdown={(event) => (isTouch = event.pointerType === 'touch')}
  {onkeydown}
>
  <div class="cols" role="row" aria-rowindex="1" bind:offsetHeight={headHeight}>
    <span role="columnheader"><span class="unseen">{t`Selected`}</span></span>
    {#each sortable as [by, title] (by)}
      {const direction = $derived(
        shownOrder?.by !== by ? undefined : shownOrder.descending ? 'descending' : 'ascending',
      )}
      <span role="columnheader" aria-sort={direction}>
        <button disabled={!!paging} onclick={() => sortBy(by)}>
          {title}{#if direction}<Icon small name={shownOrder?.descending ? 'down' : 'up'} />{/if}
        </button>
      </span>
    {/each}
    <span role="columnheader" class="only-wide" hidden={isGrid}>{column}</span>
    <span role="columnheader">
      <span class="unseen">{t`Actions`}</span>{#if isColumnNarrow && !isGrid}<IconButton
          small
          class="only-wide"
          icon="settings"
          label={t`View options`}
          onclick={() => openDialog(ViewDialog, { kind })}
        />{/if}
    </span>
  </div>
  <div class="lines" role="rowgroup" style:block-size="{view.scrollHeight}px">
    <!-- A grid may contain only rows, and a heading among them would upset their numbers. -->
    {#each periods?.filter(({ start }) => isNear(start)) ?? [] as period (period.start)}
      <p
        class="group"
        aria-hidden="true"
        style:inset-block-start="{view.offsetOf(layout.lineOf(period.start) - heading)}px"
      >
        <b>{titleOf(period)}</b> · {plural(period.end - period.start, 'item')}
      </p>
    {/each}
    {#each drawn as row (row.slot)}
      {const { item, index } = $derived(row)}
      {const top = $derived(view.offsetOf(layout.lineOf(index)))}
      {const isSelected = $derived(selection.has(item))}
      {const folder = $derived(item.isFolder && !item.at && !item.deletion ? item.path : undefined)}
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
        style:inset-block-start="{top}px"
        style:inset-inline-start="{(layout.columnOf(index) * 100) / perLine}%"
        style:inline-size="{100 / perLine}%"
        style:block-size="{lineHeight}px"
        onclick={(event) => click(event, item)}
        oncontextmenu={(event) => showMenu(event, item, grid)}
        ondragstart={(event) => startDrag(event, isSelected ? selection.items : [item])}
        {@attach dropTarget(folder, { id: item.id })}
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
    --last: 128px;
    --cols: 30px minmax(0, 1fr) var(--size, 86px) var(--when, 116px) var(--last) 30px;
    display: block;
    overflow-anchor: none;
    will-change: scroll-position;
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
    --cols: 4px repeat(3, max-content) 0;
    column-gap: var(--s3);
  }
  .lines {
    position: relative;
    margin-inline: var(--s2);
    overflow: clip;
  }
  .group {
    padding: var(--s3) var(--s2) 0;
  }
  .group,
  .row,
  .tile {
    position: absolute;
    margin: 0;
  }
  .row {
    contain: strict;
  }
  .tile {
    padding: var(--s2);
  }
  .list:focus-visible .tile.is-active {
    box-shadow: inset 0 0 0 2px var(--focus);
  }
  @media (width >= 640px) {
    .without-size {
      --size: 0;
    }
    .without-modified {
      --when: 0;
    }
    .without-author {
      --last: 0;
    }
    .without-size :global([role='row'] > :nth-child(3)),
    .without-modified :global([role='row'] > :nth-child(4)),
    .without-author :global([role='row'] > :nth-child(5)) {
      visibility: hidden;
      overflow: hidden;
    }
  }
  @media (width < 640px) {
    .probe {
      block-size: max(56px, var(--row));
    }
    /* The last row can be scrolled clear of a message. */
    .lines {
      margin-block-end: 96px;
    }
    .has-wide-column :global(.c-when) {
      display: none;
    }
    .cols {
      --cols: 4px repeat(3, max-content) 0;
      column-gap: var(--s3);
    }
  }
</style>
