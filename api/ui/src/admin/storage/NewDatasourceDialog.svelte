<script lang="ts">
  import { formatBytes } from '../../core/format';
  import { t } from '../../language/language';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { callOf, countOf, type Status } from '../cluster/cluster';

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
  title={t`New datasource`}
  action={t`Create datasource`}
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
  values={[name, quota, isAutomatic, code]}
  {onclose}
>
  <div class="two">
    <TextField
      label={t`Name`}
      required
      pattern="[a-z0-9_\-]+"
      hint={t`Small letters, digits, - and _`}
      bind:value={name}
    /><AmountField label={t`Quota`} unit="GB" bind:value={quota} />
  </div>
  <Checkbox label={t`Choose the redundancy automatically`} bind:checked={isAutomatic} />
  {#if !isAutomatic}
    <div class="three">
      <SelectField
        label={t`Spread over`}
        options={{ device: t`Devices`, node: t`Nodes`, zone: t`Zones` }}
        bind:value={code.domain}
      />
      <TextField
        label={t`Data shards`}
        type="number"
        min="1"
        required
        bind:value={code.data}
      /><TextField
        label={t`Parity shards`}
        type="number"
        min="0"
        required
        bind:value={code.parity}
      />
    </div>
  {/if}
  <Outcome icon="database">
    {#if isAutomatic}{t`The redundancy follows the number of nodes.`}
    {:else}<b class="strong">
        {t`${countOf(code.parity ?? 0, code.domain)} can fail, and 1 GB of large files takes ${formatBytes(
          (1e9 * shards) / (code.data || 1),
        )}.`}
      </b>
      {t`This needs ${countOf(shards, code.domain)}, and the cluster has ${available[code.domain]}.`}{/if}
    {t`Add a workspace next, so that people can use it.`}
  </Outcome>
</ChangeDialog>
