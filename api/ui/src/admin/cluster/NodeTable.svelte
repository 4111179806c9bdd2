<script lang="ts">
  import { t } from '../../language/language';
  import Table from '../../ui/Table.svelte';
  import State from '../State.svelte';
  import { nodeMenu } from './actions';
  import { isLeaving, offlineText, stateOf, type Node } from './cluster';
  import Expiry from './Expiry.svelte';

  let { label, rows, time }: { label: string; rows: Node[]; time: number } = $props();
</script>

<Table
  {label}
  columns={[t`Node`, t`Zone`, t`State`, t`Version`, t`Clock offset`, t`Certificate`]}
  {rows}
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
    <td><Expiry at={node.certificate_expires_at} /></td>
  {/snippet}
</Table>
