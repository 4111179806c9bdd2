<script lang="ts" module>
  import { BY_NAME, folded, sorted } from './order';

  const kept = $state({ order: BY_NAME, isChatOpen: innerWidth >= 1100 });
</script>

<script lang="ts">
  import CellChat from '../chat/CellChat.svelte';
  import { hasCode } from '../core/api';
  import { isTyping } from '../core/overlays.svelte';
  import { folderUrl, itemUrl, navigate } from '../core/router.svelte';
  import type { Workspace } from '../core/session.svelte';
  import CellHeader from '../sharing/CellHeader.svelte';
  import Avatar from '../ui/Avatar.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import Browser from './Browser.svelte';
  import { isInBin } from './commands';
  import { LiveFolder } from './folder.svelte';
  import FolderBar from './FolderBar.svelte';
  import {
    deletedFrom,
    labelOf,
    locationOf,
    nameOf,
    parentOf,
    RECYCLE_BIN,
    tagsOf,
    type Item,
  } from './item';
  import { panel } from './panel/state.svelte';
  import { folderHistory } from './time/history.svelte';
  import PastBar from './time/PastBar.svelte';
  import TimeRail from './time/TimeRail.svelte';

  let { path, at, workspace }: { path: string; at: string; workspace: Workspace } = $props();

  const folder = new LiveFolder();
  const history = folderHistory(
    () => path,
    () => at,
  );
  let filter = $state('');
  let onlyChanges = $state(false);

  const listing = $derived(folder.listing);
  const isBin = $derived(listing ? isInBin(listing) : nameOf(path) === RECYCLE_BIN);
  const isMissing = $derived(hasCode(folder.error, 'not-found', 'parent-not-found'));
  const all = $derived(sorted(listing?.items ?? [], kept.order));
  const items = $derived.by(() => {
    if (at) return onlyChanges ? all.filter(history.since) : all;
    const wanted = folded(filter);
    const textOf = (item: Item) =>
      item.notes?.['usermeta-tags'] ? `${item.name} ${tagsOf(item)}` : item.name;
    return wanted ? all.filter((item) => folded(textOf(item)).includes(wanted)) : all;
  });

  $effect(() => folder.follow(path, at));

  $effect(() => {
    if (hasCode(folder.error, 'not-a-folder')) navigate(itemUrl(path, at), { replace: true });
  });

  function onkeydown(event: KeyboardEvent) {
    if (event.key === 'Backspace' && !isTyping(event) && parentOf(path))
      navigate(itemUrl(path, at));
  }

  function toggleChat() {
    kept.isChatOpen = !kept.isChatOpen || !!panel.tab;
    panel.tab = '';
  }
</script>

<svelte:window {onkeydown} />

<Browser
  label={labelOf(path)}
  {items}
  {listing}
  isLoading={folder.isLoading}
  isStale={!!folder.error}
  column={at ? 'Since then' : isBin ? 'Deleted from' : 'By'}
  bind:order={kept.order}
>
  {#if at}
    <PastBar {path} {at} {listing} {history} bind:onlyChanges />
  {:else}
    {#if workspace.isCell}<CellHeader {workspace} />{:else}<h1 class="unseen">
        {labelOf(path)}
      </h1>{/if}
    <FolderBar
      {path}
      {listing}
      {isBin}
      canEdit={listing?.canEdit ?? (workspace.canEdit && !folder.error)}
      bind:filter
    >
      {#if workspace.isCell}<IconButton
          icon="chat"
          label="Show chat"
          aria-pressed={kept.isChatOpen && !panel.tab}
          onclick={toggleChat}
        />{/if}
    </FolderBar>
  {/if}
  {#if !isMissing}<Problem error={folder.error} retry={() => folder.refresh()} />{/if}

  {#snippet cell(item)}
    {#if at}
      {const since = $derived(history.since(item))}
      {#if since}
        <span class={['diff clip', since.kind === 'deleted' && 'diff-gone']}>
          <Icon small class="only-wide" name={since.icon} /><span class="clip">{since.text}</span>
        </span>
      {:else if history.isUnchanged(item)}<span class="faint">Unchanged</span>{/if}
    {:else if isBin}
      <span class="clip">{locationOf(deletedFrom(item))}</span>
    {:else if history.authorOf(item)}
      <Avatar name={history.authorOf(item)} /><span class="clip">{history.authorOf(item)}</span>
    {/if}
  {/snippet}

  {#snippet empty()}
    {#if folder.isLoading}
      <Skeleton />
    {:else if all.length > 0}
      <Empty
        icon="filter"
        title={at ? 'None of these items has changed' : 'No name or tag matches'}
      />
    {:else if isBin && (isMissing || !folder.error)}
      <Empty
        icon="bin"
        title="The recycle bin is empty"
        text="Deleted items wait here until you restore them."
      />
    {:else if isMissing}
      <Empty
        icon="folder"
        title={at ? "This folder wasn't here at that time" : "This folder isn't here"}
        text={at ? 'Choose another moment below.' : 'It may have been moved or deleted.'}
      >
        <a class="btn" href={folderUrl(parentOf(path), at)}>Go to the parent folder</a>
      </Empty>
    {:else if !folder.error}
      <Empty
        icon="folder"
        title="This folder {at ? 'was' : 'is'} empty"
        text={listing?.canEdit ? 'Drop files or folders here to upload them.' : undefined}
      />
    {/if}
  {/snippet}

  {#snippet footer()}{#if !isBin}<TimeRail {path} {at} {history} />{/if}{/snippet}

  {#snippet aside()}
    {#if workspace.isCell && kept.isChatOpen && !at}
      <aside class="aside is-kept" aria-label="Chat">
        <header class="aside-head">
          <h2 class="grow">Chat</h2>
          <IconButton small icon="close" label="Hide chat" onclick={toggleChat} />
        </header>
        <CellChat {workspace} />
      </aside>
    {/if}
  {/snippet}
</Browser>
