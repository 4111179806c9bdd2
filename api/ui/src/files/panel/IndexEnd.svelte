<script lang="ts">
  import { encodePath, get } from '../../core/api';
  import { formatBytes } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import type { Item } from '../item';

  let { item }: { item: Item } = $props();

  const indexed = resource((signal) =>
    get<Schema<'skepIndexedText'>>(`/a/skep/indexed-text/${encodePath(item.path)}`, { signal }),
  );
</script>

{#if indexed.value?.Cut}
  {const { Bytes, LastWords, LacksRoom } = $derived(indexed.value)}
  <p class="note">
    <Icon name="search" />
    <span class="anywhere">
      {#if Bytes}{t`Search covers only the first ${formatBytes(Bytes)} of this file's text.`}
      {:else}{t`This file is too large for search to read its text.`}{/if}
      {#if LastWords}{t`That part ends with “${LastWords}”.`}{/if}
      {#if LacksRoom}{t`More follows once an administrator gives the server more room.`}
      {:else}{t`To search all of it, split the file.`}{/if}
    </span>
  </p>
{/if}
