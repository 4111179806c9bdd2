<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { toggled } from '../core/forms';
  import { workspaceOf } from '../core/session.svelte';
  import type { Item } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import { undoUrl } from '../undo/address';
  import Feed from './Feed.svelte';
  import { listWatches, setWatch } from './watches';

  let { item }: { item: Item } = $props();

  const id = $derived(item.id);
  const watches = liveResource((signal) => listWatches([id], signal));
  let events = $derived(watches.value?.find(({ ObjectId }) => ObjectId === id)?.Events ?? []);

  async function toggle(event: string) {
    events = toggled(events, event);
    await setWatch(id, events);
    await watches.refresh();
  }
</script>

<div class="section">
  <div class="line wrap">
    <button class="btn btn-s" disabled={!watches.value} onclick={() => toggle('change')}>
      <Icon name="bell" small />{events.includes('change')
        ? t`Stop watching for changes`
        : t`Watch for changes`}
    </button>
    <button class="btn btn-s" disabled={!watches.value} onclick={() => toggle('read')}>
      <Icon name="eye" small />{events.includes('read')
        ? t`Stop watching for reads`
        : t`Watch for reads`}
    </button>
    {#if item.isFolder && workspaceOf(item.path)?.canEdit}
      <a class="btn btn-s" href={undoUrl({ path: item.path })}>
        <Icon name="undo" small />{t`Undo changes…`}
      </a>
    {/if}
  </div>
  {#key id}<Feed context="NODE_ID" of={id} empty={t`Nothing has happened here lately.`} />{/key}
</div>
