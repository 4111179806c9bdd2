<script lang="ts">
  import type { Snippet } from 'svelte';
  import { plural } from '../core/format';
  import { isTyping, openMenu, report } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { session, workspaceOf } from '../core/session.svelte';
  import { t } from '../language/language';
  import { askToAdd } from '../sharing/adding';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { chooseUploads } from '../upload/choose';
  import { chooseNewVersion } from '../upload/new-version';
  import { askForFolder, confirmDeletion } from './commands';
  import { askForTextFile } from './editor/commands';
  import { blankDocuments } from './editor/office';
  import type { Item } from './item';
  import type { Listing } from './listing';
  import { panel } from './panel/state.svelte';

  interface Props {
    path: string;
    listing?: Listing;
    /** The items that pass the filter. */
    shown: Item[];
    isBin: boolean;
    canEdit: boolean;
    filter: string;
    children: Snippet;
  }
  let { path, listing, shown, isBin, canEdit, filter = $bindable(), children }: Props = $props();
  let input: HTMLInputElement;
  const cell = $derived(workspaceOf(path));
  const onlyFile = $derived(
    listing &&
      !listing.root &&
      listing.items.length === 1 &&
      !listing.items[0].isFolder &&
      listing.items[0],
  );

  function newFolder() {
    filter = '';
    askForFolder(path);
  }

  const newText = (label: string, extension: string) => ({
    label,
    icon: 'text',
    run: () => askForTextFile(path, label, extension),
  });

  const openNewMenu = (event: Event) =>
    openMenu(event, t`New`, [
      [
        {
          label: t`New folder`,
          icon: 'folder',
          run: newFolder,
        },
        ...blankDocuments(path),
        newText(t`New text file`, 'txt'),
        newText(t`New Markdown file`, 'md'),
      ],
      [
        { label: t`Upload files`, icon: 'upload', run: () => chooseUploads(path, 'files') },
        { label: t`Upload a folder`, icon: 'upload', run: () => chooseUploads(path, 'folder') },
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

<div class="bar" role="toolbar" aria-label={t`Folder`}>
  {#if canEdit && isBin}
    <button
      class="btn btn-bad"
      disabled={!shown.length || !!listing?.stretch}
      onclick={() => report(t`The items couldn't be deleted`, () => confirmDeletion(shown))}
    >
      <Icon name="bin" />{t`Delete all`}
    </button>
  {:else if canEdit}
    <button class="btn btn-main" aria-haspopup="menu" onclick={openNewMenu}>
      <Icon name="plus" />{t`New`}
    </button>
    <button class="btn only-wide" onclick={() => chooseUploads(path, 'files')}>
      <Icon name="upload" /><span class="label-wide">{t`Upload`}</span>
    </button>
  {:else if onlyFile && cell?.canEdit}
    <button
      class="btn btn-main"
      aria-label={t`Upload a new version`}
      onclick={() => chooseNewVersion(onlyFile)}
    >
      <Icon name="upload" /><span class="roomy">{t`Upload a new version`}</span>
    </button>
  {/if}
  {#if cell?.isMine && path === cell.slug && session.user.mayCreateCells}
    <button
      class="btn"
      aria-label={t`Add files`}
      title={t`Add files and folders from your workspaces`}
      onclick={() => askToAdd({ cell })}
    >
      <Icon name="cell" /><span class={{ roomy: canEdit || onlyFile }}>{t`Add files`}</span>
    </button>
  {/if}
  <span class="grow"></span>
  <label class="search">
    <Icon small name="filter" />
    <input
      aria-label={listing?.stretch ? t`Jump to a name` : t`Filter names and tags`}
      placeholder={listing?.stretch
        ? t`Jump to a name`
        : t`Filter ${listing ? plural(listing.items.length, 'item') : ''}`}
      bind:value={filter}
      bind:this={input}
    />
  </label>
  <span class="pair">
    <IconButton
      icon="list"
      label={t`List`}
      aria-pressed={preferences.view === 'list'}
      onclick={() => (preferences.view = 'list')}
    />
    <IconButton
      icon="grid"
      label={t`Grid`}
      aria-pressed={preferences.view === 'grid'}
      onclick={() => (preferences.view = 'grid')}
    />
  </span>
  {@render children()}
  <IconButton
    class="only-wide"
    icon="info"
    label={t`Details`}
    aria-pressed={!!panel.tab}
    onclick={panel.toggle}
  />
</div>

<style>
  @media (width < 900px) {
    .roomy {
      display: none;
    }
  }
  @media (width >= 900px) {
    .bar {
      flex-wrap: wrap;
      padding-block: var(--s2);
    }
    .search {
      flex: 99 1 110px;
      max-inline-size: 190px;
    }
  }
</style>
