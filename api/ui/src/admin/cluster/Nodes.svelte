<script lang="ts">
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { removedNodeMenu } from './actions';
  import AddNodeDialog from './AddNodeDialog.svelte';
  import { isLeaving, useCluster } from './cluster';
  import DeviceTable from './DeviceTable.svelte';
  import NodeTable from './NodeTable.svelte';
  import Progress from './Progress.svelte';
  import Transfers from './Transfers.svelte';

  const cluster = useCluster();
</script>

<Screen title={t`Nodes`} subtitle={t`Data moves by itself when you add, drain or remove hardware.`}>
  {#snippet actions()}<button class="btn btn-main" onclick={() => openDialog(AddNodeDialog, {})}>
      <Icon name="plus" />{t`Add a node`}
    </button>{/snippet}
  <Loaded resource={cluster}>
    {#snippet children({ status, time })}
      {#if status.progress}<section class="section form-width">
          <h2>{t`Moving data`}</h2>
          <Progress progress={status.progress} />
          <Transfers {status} />
        </section>{/if}
      <NodeTable label={t`Nodes`} rows={status.nodes.filter((node) => !isLeaving(node))} {time} />
      {#if status.nodes.some(isLeaving)}<section class="section">
          <h2>{t`Leaving nodes`}</h2>
          <NodeTable label={t`Leaving nodes`} rows={status.nodes.filter(isLeaving)} {time} />
        </section>{/if}
      {#if status.removed_nodes.length}<Fold label={t`Removed nodes`}>
          <Table
            label={t`Removed nodes`}
            columns={[t`Node`]}
            rows={status.removed_nodes}
            menu={removedNodeMenu}
          >
            {#snippet cells(name)}<td class="strong">{name}</td>{/snippet}
          </Table>
        </Fold>{/if}
      <section class="section">
        <h2>{t`Devices`}</h2>
        <DeviceTable {status} />
      </section>
    {/snippet}
  </Loaded>
</Screen>
