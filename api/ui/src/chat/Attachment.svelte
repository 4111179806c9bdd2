<script lang="ts">
  import { get } from '../core/api';
  import { formatBytes } from '../core/format';
  import { resource } from '../core/resource.svelte';
  import { itemUrl } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { workspaceOf } from '../core/session.svelte';
  import { watchFolder } from '../files/changes';
  import { kindOf, nameOf } from '../files/item';
  import Thumbnail from '../files/list/Thumbnail.svelte';
  import { ifMissing, stat } from '../files/listing';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import type { Attached } from './attachments';

  let { id, path }: Attached = $props();

  /** Prefers the path in the cell, because the id may lead an owner to their own files. */
  async function find(signal: AbortSignal) {
    const there = workspaceOf(path) && (await stat(path, signal).catch(ifMissing));
    if (!id || there?.id === id) return there;
    return stat((await get<Schema<'ItemPath'>>(`/a/skep/path/${id}`, { signal })).Path, signal);
  }

  const found = resource(async (signal) => (await find(signal).catch(ifMissing)) ?? null);
  const item = $derived(found.value);
  const kind = $derived(kindOf(item ?? { name: nameOf(path) }));

  $effect(() => watchFolder(path, found.refresh, 3000));
</script>

{#snippet icon()}<Icon name={kind} class="kind-{kind}" />{/snippet}

<a class="attached" href={id && item?.path !== path ? `/item/${id}` : itemUrl(path)}>
  <span class="picture">
    {#if item}<Thumbnail {item} children={icon} />{:else}{@render icon()}{/if}
  </span>
  <span class="grow">
    <bdi class="clip">{item?.name ?? nameOf(path)}</bdi>
    <span class="tiny faint">
      {item ? formatBytes(item.size) : item === null ? t`It may have been moved or deleted.` : '…'}
    </span>
  </span>
</a>

<style>
  .picture {
    display: grid;
    flex: none;
    place-items: center;
    inline-size: 52px;
    block-size: 39px;
  }
</style>
