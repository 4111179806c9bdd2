<script lang="ts">
  import { session, workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import { describe, labelOf, parentOf, type Item } from '../item';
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
  const disabled = $derived(
    !workspaceOf(target)?.canEdit || (verb === 'move' && target === parentOf(items[0].path)),
  );
</script>

<Dialog
  title={verb === 'move' ? t`Move ${describe(items)}` : t`Copy ${describe(items)}`}
  action={verb === 'move' ? t`Move here` : t`Copy here`}
  {disabled}
  {onclose}
  onsubmit={() => (verb === 'move' ? move : copy)(items, target)}
>
  <ItemChooser
    workspaces={session.workspaces.filter(({ canEdit }) => canEdit)}
    except={items.filter(({ at }) => !at).map(({ id }) => id)}
    bind:folder={target}
  />
  {#if target && workspaceOf(target) !== workspaceOf(items[0].path)}
    <Outcome>{t`Everyone with access to ${labelOf(target)} will have access.`}</Outcome>
  {/if}
</Dialog>
