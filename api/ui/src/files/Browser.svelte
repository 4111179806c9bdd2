<!-- Items with their selection, commands, preview and side panel. -->
<script lang="ts">
  import { untrack, type Snippet } from 'svelte';
  import { formatBytes, formatNumber } from '../core/format';
  import { isTyping, openMenu, report } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { folderUrl, navigate, route } from '../core/router.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { commandsFor, isInBin, paste, putOnClipboard, type Command } from './commands';
  import { dropTarget } from './drag';
  import { needsOffice, openInOffice } from './editor/office';
  import { isChangeable, locationOf, shortLocationOf, type Item } from './item';
  import ItemList from './list/ItemList.svelte';
  import { beginVisit } from './list/place';
  import type { Listing } from './listing';
  import type { Order } from './order';
  import type { Paging } from './paging';
  import Panel from './panel/Panel.svelte';
  import { panel } from './panel/state.svelte';
  import Preview from './preview/Preview.svelte';
  import { Selection } from './selection.svelte';

  interface Props {
    label: string;
    items: Item[];
    order?: Order;
    listing?: Listing;
    paging?: Paging;
    isLoading?: boolean;
    isStale?: boolean;
    column?: string;
    isColumnNarrow?: boolean;
    cell?: Snippet<[Item]>;
    /** The part above the list. */
    children: Snippet;
    empty: Snippet;
    footer?: Snippet;
    /** The side panel that is shown while the details are closed. */
    aside?: Snippet;
  }
  let {
    label,
    items,
    order = $bindable(),
    listing,
    paging,
    isLoading,
    isStale,
    column = t`Location`,
    isColumnNarrow,
    cell,
    children,
    empty,
    footer,
    aside,
  }: Props = $props();

  const selection = new Selection(() => items);
  let list = $state<ItemList>();
  let previewed = $state.raw<Item>();
  let linkedName: string | null = null;
  const { place, left, child } = beginVisit();
  let isReturning = !!(left || child);

  const isPast = $derived(!!listing?.folder.at);
  const writable = $derived(
    listing?.canEdit && !isInBin(listing) ? listing.folder.path : undefined,
  );
  const groups = $derived(
    commandsFor(selection.items, { listing, open, showPanel: (tab) => (panel.tab = tab) }),
  );
  const bytes = $derived(selection.items.reduce((sum, { size }) => sum + size, 0));
  const detailed = $derived(selection.items.length === 1 ? selection.items[0] : listing?.folder);

  // Selects the item that the address names, once it has arrived.
  $effect(() => {
    const name = route.query.get('item');
    if (isLoading || name === linkedName) return;
    const item = items.find((item) => item.name === name);
    if (item || !name) linkedName = name;
    if (item) untrack(() => selection.only(item));
  });

  $effect(() => {
    if (!isReturning || isLoading || !list) return;
    isReturning = false;
    const row = items.find(({ name }) => name === child);
    void list.returnTo(left?.scrollTop ?? 0, row);
  });

  function open(item: Item) {
    if (item.isFolder) navigate(folderUrl(item.path, item.at));
    else if (needsOffice(item)) openInOffice(item.id, '?view');
    else previewed = item;
  }

  function previewNext(step: number) {
    const files = items.filter(({ isFolder }) => !isFolder);
    previewed = files.at((files.findIndex(({ id }) => id === previewed?.id) + step) % files.length);
    if (previewed && selection.items.length) selection.only(previewed);
  }

  function actionOf({ key, ctrlKey, metaKey, target }: KeyboardEvent) {
    const chosen = selection.items;
    if (ctrlKey || metaKey) {
      const canTake = chosen.length > 0 && !getSelection()?.toString();
      const canCut = canTake && (listing ? writable : chosen.every(isChangeable));
      return {
        a: () => selection.set(items),
        c: canTake && (() => putOnClipboard(chosen, 'copy')),
        x: canCut && (() => putOnClipboard(chosen, 'move')),
        v: writable && (() => paste({ path: writable, id: listing?.folder.id })),
      }[key];
    }
    if (key === 'i') return panel.toggle;
    if (key === 'Escape') return panel.tab ? panel.toggle : () => selection.set([]);
    if (key === ' ' && (target as Element).closest('button, input, summary')) return;
    const keys = { ' ': 'Space', Delete: 'Del', F2: 'F2' }[key];
    return keys && groups.flat().find((command) => command.keys === keys)?.run;
  }

  function onkeydown(event: KeyboardEvent) {
    const action = !isTyping(event) && !event.repeat && actionOf(event);
    if (!action) return;
    event.preventDefault();
    void report(t`That didn't work`, action);
  }

  /** Runs a command of the selection bar. The bar may vanish, so the list takes the focus. */
  function runFromBar(run: () => unknown) {
    list?.focus();
    void report(t`That didn't work`, run);
  }

  /** A row that stayed selected would join the next one that is tapped. Only the panel needs it. */
  const thenDeselect = (command: Command) => ({
    ...command,
    run() {
      const running = command.run();
      if (!panel.tab) selection.set([]);
      return running;
    },
  });

  function onmenu(event: Event, anchor?: Element, { isTransient = false } = {}) {
    const entries = isTransient ? groups.map((group) => group.map(thenDeselect)) : groups;
    openMenu(event, t`Actions`, entries, anchor);
  }
</script>

<svelte:window {onkeydown} />

{#snippet location(item: Item)}<span class="clip" title={locationOf(item.path)}>
    {shortLocationOf(item.path)}
  </span>{/snippet}

<main
  class="main"
  aria-busy={isLoading}
  {@attach dropTarget(listing && !listing.root && !isPast ? listing.folder.path : writable)}
>
  {@render children()}
  {#if items.length > 0 || paging}
    <ItemList
      {label}
      {items}
      {paging}
      {selection}
      {isStale}
      {column}
      {isColumnNarrow}
      cell={cell ?? location}
      isGrid={preferences.view === 'grid' && !!listing && !isPast}
      onopen={open}
      {onmenu}
      onmove={(scrollTop) => (place.scrollTop = scrollTop)}
      bind:order
      bind:this={list}
    />
  {:else}
    <div class="nothing">{@render empty()}</div>
  {/if}
  {#if selection.items.length > 0}
    <div class="picked" role="toolbar" aria-label={t`Selection`}>
      <span class="grow line">
        <span class="clip">
          <b class="strong">{t`${formatNumber(selection.items.length)} selected`}</b>{bytes
            ? ` · ${formatBytes(bytes)}`
            : ''}
        </span>
        {#if selection.items.length < items.length && !paging}
          <button
            class="linkish textlink all"
            onclick={() => runFromBar(() => selection.set(items))}
          >
            {t`Select all`}
          </button>
        {/if}
      </span>
      {#each groups.flat().filter(({ short }) => short) as { short, icon, run } (short)}
        <button
          class={['btn btn-s', icon === 'undo' ? 'btn-main' : 'btn-quiet']}
          onclick={() => runFromBar(run)}
        >
          <Icon small name={icon} /><span class="label-wide">{short}</span>
        </button>
      {/each}
      <IconButton icon="more" label={t`More actions`} aria-haspopup="menu" onclick={onmenu} />
      <IconButton
        icon="close"
        label={t`Clear selection`}
        onclick={() => runFromBar(() => selection.set([]))}
      />
    </div>
  {/if}
  {@render footer?.()}
</main>

{#if panel.tab && detailed}
  <Panel item={detailed} onclose={() => runFromBar(panel.toggle)} />
{:else}
  {@render aside?.()}
{/if}

{#if previewed}<Preview
    item={previewed}
    neighbours={items}
    onstep={previewNext}
    onclose={() => (previewed = undefined)}
  />{/if}

<style>
  .nothing {
    display: flex;
    flex: 1;
    flex-direction: column;
    min-block-size: 0;
  }
  .all {
    flex: none;
    min-block-size: 24px;
    color: var(--text);
    font: inherit;
  }
  main:global(.is-drop-target) {
    border-radius: var(--radius-3);
    --sheet: var(--accent-soft);
  }
</style>
