<!-- Chooses one folder, or with `withFiles` any one item, and hands on its path. -->
<script lang="ts">
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import { labelOf, type Item } from '../item';
  import ItemChooser from './ItemChooser.svelte';

  interface Props {
    withFiles?: boolean;
    onchoose: (path: string) => unknown;
    onclose: () => void;
  }
  let { withFiles, onchoose, onclose }: Props = $props();

  let folder = $state('');
  let picked = $state.raw<Item[]>([]);
  const path = $derived(picked[0]?.path ?? folder);
</script>

<Dialog
  title={withFiles ? t`Choose a file or folder` : t`Choose a folder`}
  subtitle={labelOf(path) || t`Open a workspace or cell.`}
  action={t`Choose`}
  disabled={!path}
  onsubmit={() => onchoose(path)}
  {onclose}
>
  <ItemChooser
    workspaces={session.workspaces}
    bind:folder={() => folder, (path: string) => ([folder, picked] = [path, []])}
    bind:picked={
      () => (withFiles ? picked : undefined), (all: Item[] = []) => (picked = all.slice(-1))
    }
  />
</Dialog>
