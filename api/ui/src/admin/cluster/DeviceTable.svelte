<script lang="ts">
  import { formatBytes, formatNumber } from '../../core/format';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import { asking } from '../menu';
  import State from '../State.svelte';
  import {
    callOf,
    isUnreachable,
    nameOf,
    spaceOf,
    stateOf,
    type Device,
    type Status,
  } from './cluster';

  let { status }: { status: Status } = $props();

  function menu(device: Device) {
    const name = `device ${device.id}`;
    return {
      name,
      entries: [
        isUnreachable(device) &&
          asking({
            label: 'Declare lost',
            icon: 'repair',
            name,
            confirmation: name,
            text: 'Its data is rebuilt on the other devices. This can’t be undone: a repaired disk joins as a new device.',
            call: callOf({ action: 'declare_device_lost', device: device.id }),
            command: skep('device', 'lost', device.id, '--yes'),
          }),
      ],
    };
  }
</script>

<Table
  label="Devices"
  columns={['Device', 'Node', 'State', 'Disk space', 'Shards']}
  rows={status.devices}
  {menu}
>
  {#snippet cells(device)}
    <td class="strong">Device {device.id}<span class="detail">{device.label}</span></td>
    <td>{nameOf(status, device.node)}</td>
    <td><State tone={device.state === 'active' ? 'good' : 'bad'} text={stateOf(device)} /></td>
    <td>{spaceOf([device]).text}</td>
    <td>
      {formatNumber(device.shards)} <span class="soft">({formatBytes(device.live_bytes)})</span>
    </td>
  {/snippet}
</Table>
