<script lang="ts">
  import {
    formatDate,
    formatExactTime,
    formatList,
    formatMoment,
    formatNumber,
  } from '../../core/format';
  import { copyPrivateLink, report } from '../../core/overlays.svelte';
  import { folderUrl } from '../../core/router.svelte';
  import { workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import { askToRestore } from '../commands';
  import type { Listing } from '../listing';
  import { SECOND, stampOf, type FolderHistory } from './history.svelte';

  interface Props {
    path: string;
    at: string;
    listing?: Listing;
    history: FolderHistory;
    onlyChanges: boolean;
  }
  let { path, at, listing, history, onlyChanges = $bindable() }: Props = $props();

  const KINDS: Record<string, string> = {
    deleted: t`deleted`,
    changed: t`changed`,
    moved: t`moved`,
    added: t`added`,
  };

  const seconds = $derived(stampOf(at) / SECOND);
  const summary = $derived.by(() => {
    if (!listing || listing.stretch || !history.isCompared) return '';
    const counts = { deleted: 0, changed: 0, moved: 0, added: history.countAdded(listing.items) };
    for (const since of listing.items.map(history.since)) if (since) counts[since.kind]++;
    return formatList(
      Object.entries(counts).flatMap(([kind, count]) =>
        count ? `${formatNumber(count)} ${KINDS[kind]}` : [],
      ),
    );
  });
</script>

<div class="past">
  <Icon name="travel" />
  <h1 class="grow">
    {formatDate(seconds)}, {formatExactTime(seconds)} <span class="nobreak">{t`Read-only`}</span>
  </h1>
  <button class="btn" onclick={() => copyPrivateLink(location.href)}>
    <Icon small name="link" /><span class="label-wide">{t`Copy link to this moment`}</span>
  </button>
  <a class="btn" href={folderUrl(path)}>{t`Back to now`}</a>
</div>
<div class="bar" role="toolbar" aria-label={t`Folder in the past`}>
  <p class="grow small soft clip" role="status">
    {#if summary}<b class="strong">{summary}</b> {t`since then.`}{/if}
  </p>
  <label class="choice small">
    <input
      class="tick"
      type="checkbox"
      disabled={!!listing?.stretch}
      bind:checked={onlyChanges}
    />{t`Only show changes`}
  </label>
  {#if listing?.root && workspaceOf(path)?.canEdit}
    <button
      class="btn"
      onclick={() =>
        report(t`That didn't work`, () => askToRestore([listing.folder], listing.root === path))}
    >
      <Icon name="undo" />{t`Restore folder…`}
    </button>
  {/if}
</div>
{#if stampOf(at) < history.keptSince}<p class="group">
    {t`Contents from before ${formatMoment(history.keptSince / SECOND)} may not be available.`}
  </p>{/if}

<style>
  .bar {
    justify-content: space-between;
  }
</style>
