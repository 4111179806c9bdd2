<script lang="ts">
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import State from '../State.svelte';
  import { nodeMenu } from './actions';
  import AddNodeDialog from './AddNodeDialog.svelte';
  import { isLeaving, offlineText, stateOf, useCluster } from './cluster';
  import DeviceTable from './DeviceTable.svelte';
  import Progress from './Progress.svelte';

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
        </section>{/if}
      <Table
        label={t`Nodes`}
        columns={[t`Node`, t`Zone`, t`State`, t`Version`, t`Clock offset`]}
        rows={status.nodes}
        menu={nodeMenu}
      >
        {#snippet cells(node)}
          <td class="strong">{node.name}<span class="detail">{node.api}</span></td><td>
            {node.zone}
          </td>
          <td>
            <State
              tone={!node.alive ? 'bad' : isLeaving(node) ? 'warn' : 'good'}
              text={node.alive ? stateOf(node) : offlineText(node, time)}
            />
          </td>
          <td>{node.version}</td><td>
            {node.clock_offset_ms == null ? t`unknown` : t`${node.clock_offset_ms} ms`}
          </td>
        {/snippet}
      </Table>
      <section class="section">
        <h2>{t`Devices`}</h2>
        <DeviceTable {status} />
      </section>
    {/snippet}
  </Loaded>
</Screen>
