<script lang="ts">
  import { formatBytes, formatNumber } from '../../core/format';
  import { t } from '../../language/language';
  import Table from '../../ui/Table.svelte';
  import State from '../State.svelte';
  import { deviceMenu } from './actions';
  import { isLeaving, nameOf, spaceOf, stateOf, type Status } from './cluster';

  let { status }: { status: Status } = $props();
</script>

<Table
  label={t`Devices`}
  columns={[t`Device`, t`Node`, t`State`, t`Disk space`, t`Weight`, t`Shards`]}
  rows={status.devices}
  menu={deviceMenu}
>
  {#snippet cells(device)}
    <td class="strong">{t`Device ${device.id}`}<span class="detail">{device.label}</span></td>
    <td>{nameOf(status, device.node)}</td>
    <td>
      <State
        tone={device.state === 'active' ? 'good' : isLeaving(device) ? 'warn' : 'bad'}
        text={stateOf(device)}
      />
      {#if status.transfers.sources.includes(device.id)}<span class="detail">
          {t`its data is moved or rebuilt`}
        </span>{/if}
      {#if status.transfers.targets.includes(device.id)}<span class="detail">
          {t`receiving data`}
        </span>{/if}
    </td>
    <td>{spaceOf([device]).text}</td><td>{formatNumber(device.weight)}</td>
    <td>
      {formatNumber(device.shards)} <span class="soft">({formatBytes(device.live_bytes)})</span>
    </td>
  {/snippet}
</Table>
