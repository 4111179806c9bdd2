<script lang="ts">
  import { session, workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import AccessLine from '../../sharing/AccessLine.svelte';
  import Dialog from '../../ui/Dialog.svelte';
  import { describe, parentOf, type Item } from '../item';
  import type { Listing } from '../listing';
  import { copy, move } from '../transfer';
  import ItemChooser from './ItemChooser.svelte';

  interface Props {
    verb: 'move' | 'copy';
    items: Item[];
    start: string;
    onclose: () => void;
  }
  let { verb, items, start, onclose }: Props = $props();

  let target = $derived(start);
  let listing = $state.raw<Listing>();
  const workspace = $derived(workspaceOf(target));
  const id = $derived(listing?.folder.path === target ? listing.folder.id : undefined);
  const disabled = $derived(
    !workspace?.canEdit ||
      (verb === 'move' && items.every(({ path }) => parentOf(path) === target)),
  );
</script>

<Dialog
  title={verb === 'move' ? t`Move ${describe(items)}` : t`Copy ${describe(items)}`}
  action={verb === 'move' ? t`Move here` : t`Copy here`}
  {disabled}
  {onclose}
  onsubmit={() => (verb === 'move' ? move : copy)(items, { path: target, id })}
>
  <ItemChooser
    workspaces={session.workspaces.filter(({ canEdit }) => canEdit)}
    except={items.filter(({ at }) => !at).map(({ id }) => id)}
    bind:folder={target}
    onlisted={(opened) => (listing = opened)}
  />
  {#if workspace}<AccessLine path={target} {workspace} {listing} />{/if}
</Dialog>
