<!-- Lists activities. Showing the notifications marks them as read. -->
<script lang="ts">
  import { query } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { formatWhen, plural } from '../core/format';
  import { announce } from '../core/live.svelte';
  import { folderUrl, itemUrl } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { labelOf, parentOf } from '../files/item';
  import { t } from '../language/language';
  import { activityText } from '../language/server';
  import { translatedName, visitorOf } from '../people/names.svelte';
  import Avatar from '../ui/Avatar.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import { grouped, type Activity } from './groups';

  const PAGE_SIZE = 50;
  interface Props {
    context: 'MYFEED' | 'NODE_ID' | 'USER_ID';
    of?: string;
    empty: string;
  }
  let { context, of = '', empty }: Props = $props();

  let offset = $state(0);
  // A notification keeps its mark for as long as this list is open.
  const unread = new Set<string>();

  const feed = liveResource(async (signal) => {
    const { items } = await query<Schema<'activityObject'>>(
      '/a/activity/stream',
      { Context: context, ContextData: of, Offset: offset, Limit: PAGE_SIZE },
      { signal },
    );
    for (const item of items) if (item.unread) unread.add(item.id);
    if (context === 'MYFEED') announce({ '@type': 'notifications-read' });
    return items;
  }, 'activity');

  const urlOf = ({ type, href = '' }: { type: string; href?: string }) =>
    type === 'Link' ? '/links' : href.includes('/') ? itemUrl(href) : folderUrl(href);

  const nameOf = ({ id, name }: Activity['actor']) =>
    id
      ? name
      : translatedName(name).replace(/^Visitor of the link (.*)/s, (_, link) => visitorOf(link));
</script>

{#snippet when(time: string)}<span class="detail">
    {formatWhen(Date.parse(time) / 1000)}
  </span>{/snippet}

{#snippet link({ actor, object, summary, updated }: Activity)}
  <a class="anywhere" href={object.href || object.type === 'Link' ? urlOf(object) : undefined}>
    {activityText(summary, actor.name, object.name).replace(actor.name, () =>
      nameOf(actor),
    )}{@render when(updated)}
  </a>
{/snippet}

<Loaded resource={feed}>
  {#snippet children(items)}
    <ul class="people">
      {#each grouped(items) as group}
        {const { actor, object, type, updated, url } = $derived(group[0])}
        {const files = $derived(new Set(group.map(({ object }) => object.id)).size)}
        <li>
          <Avatar name={actor.name || '?'} size="m" />
          <svelte:element this={files > 1 ? 'details' : 'div'} class="grow">
            {#if files > 1}<summary class="anywhere">
                {t`${nameOf(actor)} changed ${plural(files, 'file')} in ${labelOf(parentOf(object.href!))}`}{@render when(
                  updated,
                )}
              </summary>{/if}
            {#if url && type === 'Block'}
              <p class="strong anywhere">
                {t`${nameOf(actor)} blocked a file`}{@render when(updated)}
              </p>
              <a class="btn btn-s" href={url}>{t`Show blocked files`}</a>
            {:else if url}
              <p class="strong anywhere">
                {t`${nameOf(actor)} deleted or overwrote many files`}{@render when(updated)}
              </p>
              <a class="btn btn-s" href={url}>{t`Review and undo…`}</a>
            {:else}{#each group as activity}{@render link(activity)}{/each}{/if}
          </svelte:element>
          {#if group.some(({ id }) => unread.has(id))}<span class="count">{t`new`}</span>{/if}
        </li>
      {:else}<li class="soft">{offset ? t`There is nothing older.` : empty}</li>{/each}
    </ul>
    <div class="line">
      {#if offset}<button class="btn btn-s" onclick={() => (offset -= PAGE_SIZE)}>
          {t`Newer`}
        </button>{/if}
      {#if items.length === PAGE_SIZE}<button
          class="btn btn-s"
          onclick={() => (offset += PAGE_SIZE)}
        >
          {t`Older`}
        </button>{/if}
    </div>
  {/snippet}
</Loaded>

<style>
  .people li {
    align-items: start;
    padding-block: var(--s2);
  }
  summary {
    cursor: pointer;
  }
  a:not(.btn) {
    display: block;
  }
  a:not(:first-child) {
    margin-block-start: var(--s2);
  }
  a[href]:hover {
    color: var(--accent-text);
  }
</style>
