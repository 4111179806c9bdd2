<script lang="ts" module>
  // Browsers open six connections to a server. Thumbnails take two, so that clicks never wait.
  const lanes = [Promise.resolve(), Promise.resolve()];
</script>

<script lang="ts">
  import { untrack, type Snippet } from 'svelte';
  import { hasCode, messageOf } from '../../core/errors';
  import { readThumbnail } from '../content';
  import { kindOf, pathInTime, type Item } from '../item';
  import { hasThumbnail } from '../pictures';

  let { item, children }: { item: Item; children?: Snippet } = $props();

  /** Stays the same when a list is reloaded, unlike the item. */
  const content = $derived(
    !item.isFolder && hasThumbnail(item.name) && `${pathInTime(item)} ${item.etag}`,
  );
  let src = $state('');
  /** What the server lacks to make the thumbnail. */
  let obstacle = $state('');

  $effect(() => {
    if (!content) return;
    const wanted = untrack(() => item);
    const stopping = new AbortController();
    let url = '';
    async function load() {
      src = url = URL.createObjectURL(await readThumbnail(wanted, 256, stopping.signal));
    }
    // Without a thumbnail, the icon stays.
    lanes.push(
      lanes
        .shift()!
        .then(load)
        .catch((error) => {
          if (hasCode(error, 'conflict')) obstacle = messageOf(error);
        }),
    );
    return () => {
      stopping.abort();
      URL.revokeObjectURL(url);
      src = obstacle = '';
    };
  });
</script>

{#if src}<img {src} alt="" draggable="false" class={{ document: kindOf(item) === 'pdf' }} />
{:else if children}{@render children()}
{:else if obstacle}<p class="small soft">{obstacle}</p>{/if}

<style>
  img {
    inline-size: 100%;
    aspect-ratio: 4 / 3;
    object-fit: cover;
    border-radius: 9px;
    background: var(--chequered);
  }
  .document {
    object-position: top;
  }
</style>
