<script lang="ts" module>
  // Browsers open six connections to a server. Thumbnails take two, so that clicks never wait.
  const lanes = [Promise.resolve(), Promise.resolve()];
</script>

<script lang="ts">
  import type { Snippet } from 'svelte';
  import { encodePath, request } from '../../core/api';
  import { pathInTime, type Item } from '../item';

  let { item, children }: { item: Item; children?: Snippet } = $props();

  const isPicture = $derived(!item.isFolder && /\.(jpe?g|png|gif|webp)$/i.test(item.name));
  const path = $derived(
    `/a/skep/thumbnail/${encodePath(pathInTime(item))}?size=256&v=${item.etag}`,
  );
  let src = $state('');

  $effect(() => {
    if (!isPicture) return;
    const [wanted, stopping] = [path, new AbortController()];
    let url = '';
    async function load() {
      const response = await request('GET', wanted, { signal: stopping.signal });
      src = url = URL.createObjectURL(await response.blob());
    }
    // Without a thumbnail, the icon stays.
    lanes.push(
      lanes
        .shift()!
        .then(load)
        .catch(() => {}),
    );
    return () => {
      stopping.abort();
      URL.revokeObjectURL(url);
      src = '';
    };
  });
</script>

{#if src}<img {src} alt="" draggable="false" />{:else}{@render children?.()}{/if}

<style>
  img {
    inline-size: 100%;
    aspect-ratio: 4 / 3;
    object-fit: cover;
    border-radius: 9px;
  }
</style>
