<script lang="ts">
  import { t } from '../../language/language';
  import { displayNameOf } from '../../people/names.svelte';
  import Icon from '../../ui/Icon.svelte';
  import { isFavourite, isInEditor, lockedBy, type Item } from '../item';

  let { item }: { item: Item } = $props();
  const shares: { Scope: string }[] = $derived(JSON.parse(item.notes?.workspaces_shares ?? '[]'));
  const isShared = (scope: string) => shares.some(({ Scope }) => Scope === scope);
</script>

<span class="marks">
  {#if item.notes?.['skep:blocked']}<Icon
      small
      name="bad"
      class="is-bad"
      label={t`Blocked by the virus scanner`}
    />{/if}
  {#if isFavourite(item)}<Icon small name="star-on" label={t`Favourite`} />{/if}
  {#if isShared('ROOM')}<Icon small name="cell" label={t`Shared in a cell`} />{/if}
  {#if isShared('LINK')}<Icon small name="link" label={t`Has a public link`} />{/if}
  {#if isInEditor(item)}<Icon small name="edit" label={t`Open in the office editor`} />{/if}
  {#if lockedBy(item)}<Icon
      small
      name="lock"
      label={t`Locked by ${displayNameOf(lockedBy(item))}`}
    />{/if}
</span>
