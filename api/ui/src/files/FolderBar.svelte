<script lang="ts">
  import type { Snippet } from 'svelte';
  import { plural } from '../core/format';
  import { isTyping, openDialog, openMenu, report } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { itemUrl, navigate } from '../core/router.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { chooseUploads } from '../upload/choose';
  import { confirmDeletion } from './commands';
  import NameDialog from './dialogs/NameDialog.svelte';
  import type { Listing } from './listing';
  import { createFolder } from './operations';
  import { panel } from './panel/state.svelte';

  interface Props {
    path: string;
    listing?: Listing;
    isBin: boolean;
    canEdit: boolean;
    filter: string;
    children: Snippet;
  }
  let { path, listing, isBin, canEdit, filter = $bindable(), children }: Props = $props();
  let input: HTMLInputElement;

  async function save(name: string) {
    await createFolder(`${path}/${name}`);
    filter = '';
    navigate(itemUrl(`${path}/${name}`), { replace: true });
  }

  const openNewMenu = (event: Event) =>
    openMenu(event, 'New', [
      [
        {
          label: 'New folder',
          icon: 'folder',
          run: () => openDialog(NameDialog, { title: 'New folder', action: 'Create folder', save }),
        },
      ],
      [
        { label: 'Upload files', icon: 'upload', run: () => chooseUploads(path, 'files') },
        { label: 'Upload a folder', icon: 'upload', run: () => chooseUploads(path, 'folder') },
      ],
    ]);

  function onkeydown(event: KeyboardEvent) {
    if (event.target === input && ['Escape', 'ArrowDown', 'Enter'].includes(event.key)) {
      if (event.key === 'Escape') filter = '';
      document.querySelector<HTMLElement>('[role=grid]')?.focus();
    } else if (event.key === 'f' && !event.ctrlKey && !event.metaKey && !isTyping(event))
      input.focus();
    else return;
    event.preventDefault();
  }
</script>

<svelte:window {onkeydown} />

<div class="bar" role="toolbar" aria-label="Folder">
  {#if canEdit && isBin}
    <button
      class="btn btn-bad"
      disabled={!listing?.items.length}
      onclick={() => report("The items couldn't be deleted", () => confirmDeletion(listing!.items))}
    >
      <Icon name="bin" />Delete all
    </button>
  {:else if canEdit}
    <button class="btn btn-main" aria-haspopup="menu" onclick={openNewMenu}>
      <Icon name="plus" />New
    </button>
    <button class="btn only-wide" onclick={() => chooseUploads(path, 'files')}>
      <Icon name="upload" /><span class="label-wide">Upload</span>
    </button>
  {/if}
  <span class="grow"></span>
  <label class="search">
    <Icon small name="filter" />
    <input
      aria-label="Filter names and tags"
      placeholder="Filter {listing ? plural(listing.items.length, 'item') : ''}"
      bind:value={filter}
      bind:this={input}
    />
  </label>
  <span class="pair">
    <IconButton
      icon="list"
      label="List"
      aria-pressed={preferences.view === 'list'}
      onclick={() => (preferences.view = 'list')}
    />
    <IconButton
      icon="grid"
      label="Grid"
      aria-pressed={preferences.view === 'grid'}
      onclick={() => (preferences.view = 'grid')}
    />
  </span>
  {@render children()}
  <IconButton
    class="only-wide"
    icon="info"
    label="Details"
    aria-pressed={!!panel.tab}
    onclick={panel.toggle}
  />
</div>

<style>
  @media (width >= 900px) {
    .search {
      inline-size: 190px;
    }
  }
</style>
