<script lang="ts">
  import { openDialog } from '../../core/overlays.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import { asking } from '../menu';
  import State from '../State.svelte';
  import AddNodeDialog from './AddNodeDialog.svelte';
  import { callOf, offlineText, useCluster, type Node } from './cluster';
  import DeviceTable from './DeviceTable.svelte';

  const cluster = useCluster();

  const menu = ({ name, alive }: Node) => ({
    name: `node ${name}`,
    entries: [
      !alive &&
        asking({
          label: 'Declare lost',
          icon: 'repair',
          name: `node ${name}`,
          confirmation: name,
          text: 'The other nodes rebuild its data and take over its Raft groups. This can’t be undone. If the node may come back, wait: it catches up by itself.',
          call: callOf({ action: 'declare_node_lost', node: name }),
          command: skep('node', 'lost', name, '--yes'),
        }),
    ],
  });
</script>

<Screen title="Nodes" subtitle="A node or device that is offline for good can be declared lost.">
  {#snippet actions()}<button class="btn btn-main" onclick={() => openDialog(AddNodeDialog, {})}>
      <Icon name="plus" />Add a node
    </button>{/snippet}
  <Loaded resource={cluster}>
    {#snippet children({ status, time })}
      <Table
        label="Nodes"
        columns={['Node', 'Zone', 'State', 'Version', 'Clock offset']}
        rows={status.nodes}
        {menu}
      >
        {#snippet cells(node)}
          <td class="strong">{node.name}<span class="detail">{node.api}</span></td><td>
            {node.zone}
          </td>
          <td>
            <State
              tone={node.alive ? 'good' : 'bad'}
              text={node.alive ? 'online' : offlineText(node, time)}
            />
          </td>
          <td>{node.version}</td><td>
            {node.clock_offset_ms == null ? 'unknown' : `${node.clock_offset_ms} ms`}
          </td>
        {/snippet}
      </Table>
      <section class="section">
        <h2>Devices</h2>
        <DeviceTable {status} />
      </section>
    {/snippet}
  </Loaded>
</Screen>
