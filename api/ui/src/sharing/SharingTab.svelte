<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { openDialog } from '../core/overlays.svelte';
  import { canPutInCell, canShare, type Item } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import { accessTo, describeAccess } from './access';
  import { askToAdd } from './adding';
  import { openLinkDialog } from './link-dialog';
  import ShareDialog from './ShareDialog.svelte';
  import ShareList from './ShareList.svelte';

  let { item }: { item: Item } = $props();
  const id = $derived(item.id);
  const path = $derived(item.path);
  const found = liveResource(async (signal) => ({
    id,
    ...(await accessTo([{ id, path }], signal)),
  }));
</script>

<div class="section">
  <p class="small anywhere">{found.value?.id === id ? describeAccess(found.value) : '…'}</p>
  {#if canShare(item)}
    <div class="line wrap">
      {#if canPutInCell(item)}
        <button class="btn btn-s" onclick={() => openDialog(ShareDialog, { items: [item] })}>
          <Icon name="cell" small />{t`New cell`}
        </button>
        <button class="btn btn-s" onclick={() => askToAdd({ items: [item] })}>
          <Icon name="plus" small />{t`Add to a cell…`}
        </button>
      {/if}
      <button class="btn btn-s" onclick={() => openLinkDialog({ item })}>
        <Icon name="link" small />{t`Public link`}
      </button>
    </div>
  {/if}
  {#key id}<ShareList
      filter={{ NodeUuid: id, WithAbove: true }}
      empty={t`You can see no cell or public link for this item or a folder above it.`}
    />{/key}
  <p class="tiny soft">{t`Shares and rules that you can’t see may also apply.`}</p>
</div>
