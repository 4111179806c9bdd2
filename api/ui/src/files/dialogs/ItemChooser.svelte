<!-- Browses workspaces and folders inside a dialog. With `picked`, items can also be ticked. -->
<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import type { Workspace } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { iconOfWorkspace, kindOf, labelOf, parentOf, trailOf, type Item } from '../item';
  import { list, type Listing } from '../listing';
  import { BY_NAME, folded, sorted } from '../order';

  const SHOWN_MAX = 200;

  interface Props {
    /** The open folder, or an empty text for the list of workspaces. */
    folder: string;
    workspaces: Workspace[];
    /** The ids that are not offered. */
    except?: string[];
    picked?: Item[];
    /** Receives the listing of each folder that is opened. */
    onlisted?: (listing: Listing) => void;
  }
  let {
    folder = $bindable(),
    workspaces,
    except = [],
    picked = $bindable(),
    onlisted,
  }: Props = $props();

  let filter = $state('');
  let input: HTMLInputElement;
  const onlyFolders = $derived(!picked);
  const prompt = $derived(onlyFolders ? t`Filter folders` : t`Filter names`);
  const hidden = $derived(new Set(except));
  const rows = resource(async (signal): Promise<{ path: string; icon: string; item?: Item }[]> => {
    if (!folder) return workspaces.map((one) => ({ path: one.slug, icon: iconOfWorkspace(one) }));
    const listing = await list(folder, { signal, onlyFolders, mayPage: true });
    if (!signal.aborted) onlisted?.(listing);
    return sorted(listing.items, BY_NAME).map((item) => ({
      path: item.path,
      icon: kindOf(item),
      item,
    }));
  });
  const offered = $derived(
    (rows.value ?? []).filter(
      ({ path, item }) =>
        parentOf(path) === folder &&
        !hidden.has(item?.id ?? '') &&
        folded(labelOf(path)).includes(folded(filter)),
    ),
  );

  const isPicked = (item: Item) => !!picked?.some(({ id }) => id === item.id);

  function toggle(item: Item) {
    picked = isPicked(item) ? picked!.filter(({ id }) => id !== item.id) : [...picked!, item];
  }

  function enter(path: string) {
    [folder, filter] = [path, ''];
    input.focus();
  }

  const choose = (path: string, item?: Item) =>
    item && !item.isFolder ? toggle(item) : enter(path);

  /** Takes the best match. The dialog would otherwise be submitted for the folder above it. */
  function onkeydown(event: KeyboardEvent) {
    if (event.key !== 'Enter' || !filter) return;
    event.preventDefault();
    const best = offered.find(({ path }) => folded(labelOf(path)) === folded(filter)) ?? offered[0];
    if (best) choose(best.path, best.item);
  }
</script>

<div class="line">
  <IconButton
    icon="left"
    label={t`Parent folder`}
    disabled={!folder}
    onclick={() => enter(parentOf(folder))}
  />
  <b class="strong grow anywhere" aria-live="polite">
    {trailOf(folder).map(labelOf).join(' › ') || t`All places`}
  </b>
</div>
<input
  class="input"
  aria-label={prompt}
  placeholder={prompt}
  {onkeydown}
  bind:value={filter}
  bind:this={input}
/>
<div class="rows">
  <Loaded resource={rows}>
    {#each offered.slice(0, SHOWN_MAX) as { path, icon, item } (path)}
      <div class="line">
        {#if picked && item}<input
            class="tick"
            type="checkbox"
            aria-label={t`Select ${item.name}`}
            bind:checked={() => isPicked(item), () => toggle(item)}
          />{/if}
        <button type="button" class="nav linkish grow" onclick={() => choose(path, item)}>
          <Icon name={icon} class="kind-{icon}" /><bdi class="clip grow">{labelOf(path)}</bdi>
          {#if !item || item.isFolder}<Icon name="right" small />{/if}
        </button>
      </div>
    {:else}
      {#if !rows.loading && !rows.error}<p class="soft">
          {onlyFolders ? t`There are no folders here.` : t`There is nothing to choose here.`}
        </p>{/if}
    {/each}
    {#if offered.length > SHOWN_MAX}<p class="soft">{t`Use the filter to see the others.`}</p>{/if}
  </Loaded>
</div>

<style>
  .rows {
    block-size: 240px;
    overflow: auto;
    padding: var(--s1);
  }
  .nav {
    min-block-size: var(--control);
    text-align: start;
  }
</style>
