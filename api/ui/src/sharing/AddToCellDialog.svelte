<!-- Adds items to a cell. It asks for the cell or for the items, whichever is not given. -->
<script lang="ts">
  import { get } from '../core/api';
  import { openDialog, toast } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { folderUrl, navigate, route } from '../core/router.svelte';
  import { session, type Workspace } from '../core/session.svelte';
  import ItemChooser from '../files/dialogs/ItemChooser.svelte';
  import { describe, itemOfNode, type Item } from '../files/item';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import Problem from '../ui/Problem.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import { addToCell } from './adding';
  import OtherAccess from './OtherAccess.svelte';
  import PathWarning from './PathWarning.svelte';
  import ShareDialog from './ShareDialog.svelte';
  import { sizeOf, type Cell } from './shares';

  let { cell, items, onclose }: { cell?: Workspace; items?: Item[]; onclose: () => void } =
    $props();

  const own = session.workspaces.filter(({ isMine }) => isMine);
  let id = $state((cell ?? own[0])?.id ?? '');
  let picked = $state.raw(items ?? []);
  let folder = $state('');

  const card = resource(async (signal) =>
    id ? get<Cell>(`/a/share/cell/${id}`, { signal }) : undefined,
  );
  const target = $derived(card.value?.Uuid === id ? card.value : undefined);
  const present = $derived(target?.RootNodes.map(itemOfNode) ?? []);
  const added = $derived(picked.filter((item) => !present.some(({ id }) => id === item.id)));

  async function onsubmit() {
    const { Slug, Label } = target!;
    await addToCell(id, added);
    toast(t`${describe(added)} added to ${Label}`);
    if (route.parts[1] === Slug) navigate(folderUrl(Slug), { replace: true });
  }

  function createCell() {
    onclose();
    openDialog(ShareDialog, { items: picked });
  }
</script>

<Dialog
  title={cell ? t`Add to ${cell.label}` : t`Add ${describe(picked)} to a cell`}
  action={t`Add to the cell`}
  disabled={!target || !added.length}
  {onsubmit}
  values={[id, picked]}
  {onclose}
>
  {#if !items}
    <ItemChooser
      workspaces={session.workspaces.filter(({ isCell }) => !isCell)}
      except={present.map(({ id }) => id)}
      bind:folder
      bind:picked
    />
  {:else if !id}
    <p>{t`You own no cell yet. To put something into a colleague’s cell, copy it there.`}</p>
  {:else if !cell}
    <SelectField
      label={t`Cell`}
      options={Object.fromEntries(own.map(({ id, label }) => [id, label]))}
      bind:value={id}
    />
  {/if}
  {#if picked.length}<OtherAccess items={picked} except={id} />{/if}
  <Problem error={card.error} retry={() => card.refresh()} />
  {#if target}
    <PathWarning before={present} after={[...present, ...added]} />
    <Outcome icon="eye">
      {#if added.length}
        <b class="strong">
          {t`Everyone in ${target.Label} (${sizeOf(target)}) gets access to ${describe(added)}.`}
        </b>
        {t`The files stay where they are.`}
      {:else if items}{t`This is in the cell already.`}
      {:else}{t`Open a workspace, and tick files or folders.`}{/if}
    </Outcome>
  {/if}
  {#snippet footer()}{#if !cell}<button class="btn btn-quiet" onclick={createCell}>
        {t`New cell`}
      </button>{/if}{/snippet}
</Dialog>
