<!-- The personal files that deleted people have left, if there are any. -->
<script lang="ts">
  import { openDialog } from '../../core/overlays.svelte';
  import type { Resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import Table from '../../ui/Table.svelte';
  import { sizeOf } from './leaving';
  import OwnerlessHomeDialog from './OwnerlessHomeDialog.svelte';

  type Home = Schema<'skepOwnerlessHome'>;
  let { homes }: { homes: Resource<Schema<'skepOwnerlessHomes'>> } = $props();

  const rows = $derived(homes.value?.Homes ?? []);

  function handOver(id: string) {
    const size = sizeOf(rows.filter(({ Uuid }) => Uuid === id));
    openDialog(OwnerlessHomeDialog, { id, size }, () => void homes.refresh());
  }
</script>

{#if rows.length || homes.error}
  <section class="section">
    <h2>{t`Files without an owner`}</h2>
    <Problem error={homes.error} retry={() => homes.refresh()} />
    <Table
      label={t`Files without an owner`}
      columns={[t`ID of the deleted account`, t`Workspace`, t`Size`]}
      {rows}
      empty=""
      menu={({ Uuid }: Home) => ({
        name: Uuid,
        entries: [{ label: t`Hand over`, icon: 'move', run: () => handOver(Uuid) }],
      })}
    >
      {#snippet cells(home: Home)}
        <td><button class="row-link" onclick={() => handOver(home.Uuid)}>{home.Uuid}</button></td>
        <td>{home.Workspace}</td>
        <td>{sizeOf([home])}</td>
      {/snippet}
    </Table>
  </section>
{/if}
