<script lang="ts">
  import { formatBytes, plural } from '../../core/format';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { callOf, type Status } from '../cluster/cluster';

  let { status, onclose }: { status: Status; onclose: () => void } = $props();

  const available = {
    device: status.devices.length,
    node: status.nodes.length,
    zone: new Set(status.nodes.map((node) => node.zone)).size,
  };
  let name = $state('');
  let quota = $state(0);
  let isAutomatic = $state(true);
  const code = $state({ data: 2, parity: 1, domain: 'node' as keyof typeof available });
  const shards = $derived(code.data + code.parity);
  const profile = $derived(isAutomatic ? 'auto' : `${code.data}+${code.parity}/${code.domain}`);
</script>

<ChangeDialog
  title="New datasource"
  action="Create datasource"
  calls={[
    callOf({
      action: 'create_datasource',
      name,
      profile,
      quota_bytes: quota,
      degraded_writes_device: false,
    }),
  ]}
  command={skep('datasource', 'create', name, '--profile', profile, '--quota', quota || 'none')}
  {onclose}
>
  <div class="two">
    <TextField
      label="Name"
      required
      pattern="[a-z0-9_\-]+"
      hint="Small letters, digits, - and _"
      bind:value={name}
    /><AmountField label="Quota" unit="GB" bind:value={quota} />
  </div>
  <Checkbox label="Choose the redundancy automatically" bind:checked={isAutomatic} />
  {#if !isAutomatic}
    <div class="three">
      <SelectField
        label="Spread over"
        options={{ device: 'Devices', node: 'Nodes', zone: 'Zones' }}
        bind:value={code.domain}
      />
      <TextField
        label="Data shards"
        type="number"
        min="1"
        required
        bind:value={code.data}
      /><TextField label="Parity shards" type="number" min="0" required bind:value={code.parity} />
    </div>
  {/if}
  <Outcome icon="database">
    {#if isAutomatic}The redundancy follows the number of nodes.
    {:else}<b class="strong">
        {plural(code.parity ?? 0, code.domain)} can fail, and 1 GB of large files takes {formatBytes(
          (1e9 * shards) / (code.data || 1),
        )}.
      </b>
      This needs {plural(shards, code.domain)}, and the cluster has {available[code.domain]}.{/if}
    Add a workspace next, so that people can use it.
  </Outcome>
</ChangeDialog>
