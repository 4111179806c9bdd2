<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { openMenu } from '../core/overlays.svelte';
  import { session } from '../core/session.svelte';
  import { labelOf, trailOf } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import Pager from '../ui/Pager.svelte';
  import { isAbove } from './access';
  import { commandsOf, openShare } from './commands';
  import PublicBucketRow from './PublicBucketRow.svelte';
  import { resume } from './resuming';
  import { isLink, listShares, summaryOf, type Cell, type Link } from './shares';

  const PAGE_SIZE = 50;
  const PATHS_MAX = 2;
  let {
    filter,
    empty,
  }: { filter: Record<string, unknown> & { NodeUuid?: string }; empty: string } = $props();

  let offset = $state(0);
  const found = liveResource((signal) =>
    listShares({ ...filter, Offset: offset, Limit: PAGE_SIZE }, signal),
  );

  /** Names a share's items, as far as the person can reach them. */
  function pathsOf({ RootNodes }: Cell | Link) {
    const paths = RootNodes.flatMap(({ Path }) =>
      Path ? trailOf(Path).map(labelOf).join(' › ') : [],
    );
    const more = paths.length - PATHS_MAX;
    return [...paths.slice(0, PATHS_MAX), ...(more > 0 ? [t`and ${more} more`] : [])].join(', ');
  }
</script>

<Loaded resource={found}>
  {#snippet children({ shares, total, buckets })}
    <ul class="people">
      {#each buckets as bucket (bucket.Uuid)}<li><PublicBucketRow {bucket} /></li>{/each}
      {#each shares as share (share.Uuid)}
        {const commands = $derived(commandsOf(share))}
        <li>
          <Icon
            name={isLink(share) ? 'link' : 'cell'}
            label={isLink(share) ? t`Public link` : t`Cell`}
          />
          <button class="row-link grow anywhere" onclick={() => openShare(share)}>
            <bdi>{share.Label}</bdi>
            {#if !filter.NodeUuid}<bdi class="detail">{pathsOf(share)}</bdi>{/if}
            {#if filter.NodeUuid && isAbove(share, [filter.NodeUuid])}<span class="detail">
                {t`Through a folder above`}
              </span>{/if}
            <span class="detail">
              {summaryOf(share)}{share.Owner.Uuid === session.user.id
                ? ''
                : ` · ${t`by ${share.Owner.Label}`}`}
            </span>
          </button>
          {#if isLink(share) && share.Ended}<span class="chip chip-flat">{t`expired`}</span>{/if}
          {#if share.Resumable?.length}<button
              class="btn btn-s"
              aria-label={t`Resume ${share.Label}`}
              onclick={() => resume(share)}
            >
              {t`Resume`}
            </button>{/if}
          {#if commands.length}<IconButton
              icon="more"
              label={t`Actions for ${share.Label}`}
              aria-haspopup="menu"
              onclick={(event) => openMenu(event, share.Label, [commands])}
            />{/if}
        </li>
      {:else}
        {#if !buckets.length}<li><p class="empty grow"><Icon name="share" />{empty}</p></li>{/if}
      {/each}
    </ul>
    <Pager bind:offset size={PAGE_SIZE} {total} />
  {/snippet}
</Loaded>

<style>
  li {
    padding-block: var(--s2);
  }
  .empty {
    margin: 0;
  }
</style>
