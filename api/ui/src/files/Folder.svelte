<script lang="ts" module>
  import { BY_NAME, filtering, folded, keyOf, sorting } from './order';

  const kept = $state({ order: BY_NAME, isChatOpen: innerWidth >= 1100 });
</script>

<script lang="ts">
  import CellChat from '../chat/CellChat.svelte';
  import { hasCode } from '../core/api';
  import { formatBytes, formatDuration, formatNumber, formatTime } from '../core/format';
  import { isTyping } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { folderUrl, itemUrl, navigate, route } from '../core/router.svelte';
  import type { Workspace } from '../core/session.svelte';
  import { t } from '../language/language';
  import AccessLine from '../sharing/AccessLine.svelte';
  import CellHeader from '../sharing/CellHeader.svelte';
  import { searchBox } from '../shell/search-box.svelte';
  import Avatar from '../ui/Avatar.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import { chooseUploads } from '../upload/choose';
  import Browser from './Browser.svelte';
  import { askForFolder, isInBin } from './commands';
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
  import MissingFolder from './MissingFolder.svelte';
  import { indexOfName, type Paging } from './paging';
  import { panel } from './panel/state.svelte';
  import { expectedItems } from './pending';
  import { closePanelOnBack, isPhone } from './preview/back';
  import { stepwise } from './stepwise.svelte';
  import { followFolder } from './time/follow.svelte';
  import { folderHistory } from './time/history.svelte';
  import PastBar from './time/PastBar.svelte';
  import TimeRail from './time/TimeRail.svelte';

  let { path, at, workspace }: { path: string; at: string; workspace: Workspace } = $props();

  const folder = new LiveFolder();
  // svelte-ignore state_referenced_locally (another path gets another component)
  const present = followFolder(path, () => at, folder);
  const history = folderHistory(
    () => present.path,
    () => at,
    () => path,
  );
  let filter = $state('');
  let onlyChanges = $state(false);

  const listing = $derived(folder.listing);
  const isBin = $derived(listing ? isInBin(listing) : nameOf(path) === RECYCLE_BIN);
  const isMissing = $derived(hasCode(folder.error, 'not-found', 'parent-not-found'));
  const paging: Paging | undefined = $derived.by(() => {
    const stretch = listing?.stretch;
    return (
      stretch && {
        ...stretch,
        sought: filter || (route.query.get('item') ?? ''),
        show: (index) => folder.showAround(index),
        find: (name, signal) => indexOfName({ path, at, total: stretch.total }, name, signal),
      }
    );
  });
  const expected = $derived(listing ? expectedItems(listing) : []);
  const all = stepwise(() =>
    sorting(paging ? [] : expected, { ...kept.order, isMixed: !preferences.foldersFirst }),
  );
  const shown = stepwise(() => {
    const wanted = folded((!at && filter) || searchBox.text);
    const matches = (item: Item) =>
      keyOf(item).includes(wanted) ||
      (item.notes?.['usermeta-tags'] && folded(tagsOf(item).join()).includes(wanted));
    if (at && onlyChanges)
      return filtering(all.items, (item) => matches(item) && history.since(item));
    return filtering(all.items, wanted ? matches : undefined);
  });
  const isLoading = $derived(folder.isLoading || all.isBusy || shown.isBusy);

  $effect(() => folder.follow(path, at));

  $effect(() => {
    if (hasCode(folder.error, 'not-a-folder')) navigate(itemUrl(path, at), { replace: true });
  });

  function onkeydown(event: KeyboardEvent) {
    if (event.key === 'Backspace' && !isTyping(event) && parentOf(path))
      navigate(itemUrl(path, at));
  }

  const hideChat = () => (kept.isChatOpen = false);

  // On a phone, the chat would cover the item to which one of its links leads.
  $effect(() => {
    if (route.path + route.search) return () => isPhone() && hideChat();
  });

  function toggleChat() {
    kept.isChatOpen = !kept.isChatOpen || !!panel.tab;
    panel.tab = '';
  }
</script>

<svelte:window {onkeydown} />

<Browser
  label={labelOf(path)}
  items={paging ? expected : shown.items}
  {paging}
  {listing}
  {isLoading}
  isColumnNarrow={!at && !isBin}
  isStale={!!folder.error}
  column={at ? t`Since then` : isBin ? t`Deleted from` : t`By`}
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
      shown={shown.items}
      {isBin}
      canEdit={listing?.canEdit ?? (workspace.canEdit && !folder.error)}
      bind:filter
    >
      {#if workspace.isCell}<IconButton
          icon="chat"
          label={t`Show chat`}
          aria-pressed={kept.isChatOpen && !panel.tab}
          onclick={toggleChat}
        />{/if}
    </FolderBar>
    {#if !isBin}<AccessLine {path} {workspace} {listing} />{/if}
  {/if}
  {#if !isMissing}<Problem error={folder.error} retry={() => folder.refresh()} />{/if}

  {#if listing?.binLimits && !at}
    {const { Seconds, Bytes } = $derived(listing.binLimits)}
    <p class="group">
      {#if Seconds}{t`Items are deleted permanently after ${formatDuration(Seconds)} here.`}{/if}
      {#if Bytes}{t`Above ${formatBytes(Bytes)}, the oldest items are deleted permanently.`}{/if}
      {#if !Seconds && !Bytes}{t`Items stay here until somebody deletes them permanently.`}{/if}
    </p>
  {/if}
  {#if paging}<p class="group">
      {t`With ${formatNumber(paging.total)} items, this folder is sorted only by name, capitals first. You can select only the items near those on the screen.`}
    </p>{/if}
  {#if folder.error && listing && folder.listedAt}<p class="group">
      {t`As of ${formatTime(folder.listedAt)}`}
    </p>{/if}

  {#snippet cell(item)}
    {#if at}
      {const since = $derived(history.since(item))}
      {#if since}
        <span class={['diff clip', since.kind === 'deleted' && 'diff-gone']}>
          <Icon small class="only-wide" name={since.icon} /><span class="clip">{since.text}</span>
        </span>
      {:else if history.isUnchanged(item)}<span class="faint">{t`Unchanged`}</span>{/if}
    {:else if isBin}
      <span class="clip">{locationOf(deletedFrom(item))}</span>
    {:else if history.authorOf(item)}
      {const author = $derived(history.authorOf(item))}
      <Avatar name={author} /><bdi class="clip" title={author}>{author}</bdi>
    {/if}
  {/snippet}

  {#snippet empty()}
    {#if isLoading}
      <Skeleton />
    {:else if all.items.length > 0}
      <Empty
        icon="filter"
        title={at && !searchBox.text
          ? t`None of these items has changed`
          : t`No name or tag matches`}
        text={searchBox.text && t`Press Enter to search everywhere.`}
      />
    {:else if isBin && (isMissing || !folder.error)}
      <Empty
        icon="bin"
        title={t`The recycle bin is empty`}
        text={t`Deleted items wait here until you restore them.`}
      />
    {:else if isMissing && !at && parentOf(path)}<MissingFolder {path} />
    {:else if isMissing}
      <Empty
        icon="folder"
        title={at ? t`This folder wasn't here at that time` : t`This folder isn't here`}
        text={at ? t`Choose another moment below.` : t`It may have been moved or deleted.`}
      >
        <a class="btn" href={folderUrl(parentOf(path), at)}>{t`Go to the parent folder`}</a>
      </Empty>
    {:else if !folder.error}
      <Empty
        icon="folder"
        title={at ? t`This folder was empty` : t`This folder is empty`}
        text={listing?.canEdit ? t`Drop files or folders here to upload them.` : undefined}
      >
        {#if listing?.canEdit}<button class="btn" onclick={() => chooseUploads(path, 'files')}>
            <Icon name="upload" />{t`Upload files`}
          </button>
          <button class="btn" onclick={() => askForFolder(path)}>
            <Icon name="folder" />{t`New folder`}
          </button>{/if}
      </Empty>
    {/if}
  {/snippet}

  {#snippet footer()}{#if !isBin}<TimeRail {path} {at} {history} />{/if}{/snippet}

  {#snippet aside()}
    {#if workspace.isCell && kept.isChatOpen && !at}
      <aside class="aside is-kept" aria-label={t`Chat`} {@attach () => closePanelOnBack(hideChat)}>
        <header class="aside-head">
          <h2 class="grow">{t`Chat`}</h2>
          <IconButton small icon="close" label={t`Hide chat`} onclick={toggleChat} />
        </header>
        <CellChat {workspace} folder={listing?.canEdit && !isBin ? path : undefined} />
      </aside>
    {/if}
  {/snippet}
</Browser>
