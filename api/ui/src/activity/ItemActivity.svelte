<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import type { Item } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import Feed from './Feed.svelte';
  import { listWatches, setWatch } from './watches';

  let { item }: { item: Item } = $props();

  const id = $derived(item.id);
  const watches = liveResource((signal) => listWatches([id], signal));
  const isWatched = $derived(watches.value?.some(({ ObjectId }) => ObjectId === id));
</script>

<div class="section">
  <div>
    <button class="btn btn-s" onclick={() => setWatch(id, !isWatched)}>
      <Icon name="bell" small />{isWatched ? t`Stop watching` : t`Watch for changes`}
    </button>
  </div>
  {#key id}<Feed context="NODE_ID" of={id} empty={t`Nothing has happened here lately.`} />{/key}
</div>
