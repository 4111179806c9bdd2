<script lang="ts">
  import { get } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';

  interface Props {
    id: string;
    /** The paths from which the item was deleted, and which its restrictions still cover. */
    deletedFrom?: string[];
  }
  let props: Props = $props();
  const id = $derived(props.id);
  const found = resource((signal) =>
    get<Schema<'ItemPath'>>(`/a/skep/path/${encodeURIComponent(id)}`, { signal }),
  );
  const deleted = $derived(props.deletedFrom ?? []);
  const path = $derived(found.value?.Path);
  /** The closed paths say more than a place in a recycle bin, or none. */
  const isGone = $derived(deleted.length > 0 && (!path || path.includes('/recycle_bin/')));
</script>

{#if !isGone}
  <bdi title={id}>{found.error ? t`an item that you can’t open` : (path ?? '…')}</bdi>
{/if}
{#each deleted.filter((it) => it !== path) as closed, place (closed)}
  <span class={{ further: place > 0 || !isGone }}>
    <bdi title={id}>{closed}</bdi>
    {t`(deleted; also applies to new items with this path)`}
  </span>
{/each}

<style>
  .further {
    display: block;
  }
</style>
