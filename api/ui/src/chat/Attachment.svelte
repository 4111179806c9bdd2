<script lang="ts">
  import { formatBytes } from '../core/format';
  import { resource } from '../core/resource.svelte';
  import { itemUrl } from '../core/router.svelte';
  import { kindOf, nameOf } from '../files/item';
  import Thumbnail from '../files/list/Thumbnail.svelte';
  import { ifMissing, stat } from '../files/listing';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';

  let { path }: { path: string } = $props();

  const found = resource(async (signal) => (await stat(path, signal).catch(ifMissing)) ?? null);
  const item = $derived(found.value);
  const kind = $derived(kindOf(item ?? { name: nameOf(path) }));
</script>

{#snippet icon()}<Icon name={kind} class="kind-{kind}" />{/snippet}

<a class="attached" href={itemUrl(path)}>
  <span class="picture">
    {#if item}<Thumbnail {item} children={icon} />{:else}{@render icon()}{/if}
  </span>
  <span class="grow">
    <bdi class="clip">{nameOf(path)}</bdi>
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
