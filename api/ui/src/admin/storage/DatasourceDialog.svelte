<script lang="ts">
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import AmountField from '../../ui/AmountField.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';
  import PolicyPreview from './PolicyPreview.svelte';
  import type { Policy } from './versioning';

  interface Props {
    datasource: Schema<'objectDataSource'>;
    policies: Policy[];
    onclose: () => void;
  }
  let { datasource, policies, onclose }: Props = $props();

  const options = {
    ...Object.fromEntries(policies.map(({ Uuid, Name }) => [Uuid, Name])),
    '': t`Only current versions`,
  };
  const stored = datasource.StorageConfiguration;
  const limits = $state(
    Object.fromEntries(Object.entries(stored).map(([key, text]) => [key, Number(text)])),
  );
  let policyId = $state(datasource.VersioningPolicyName);

  const isNewPolicy = $derived(policyId !== datasource.VersioningPolicyName);
  const policy = $derived(policies.find(({ Uuid }) => Uuid === policyId));
  const edited = $derived(
    Object.entries(limits)
      .map(([key, value]) => [key, String(value)])
      .filter(([key, text]) => text !== stored[key]),
  );
  const body = $derived({
    VersioningPolicyName: isNewPolicy ? policyId : undefined,
    StorageConfiguration: Object.fromEntries(edited),
  });
</script>

<ChangeDialog
  title={t`Datasource ${datasource.Name}`}
  action={t`Save datasource`}
  calls={[['POST', `/a/config/datasource/${datasource.Name}`, body]]}
  values={[policyId, limits]}
  {onclose}
>
  <SelectField label={t`Versioning policy`} {options} bind:value={policyId} />
  <div class="two">
    <AmountField label={t`Quota`} unit="GB" bind:value={limits['skep:quota_bytes']} />
    <AmountField
      label={t`Time travel`}
      unit="days"
      placeholder="7"
      bind:value={limits['skep:history_seconds']}
    />
    <AmountField
      label={t`Size of a recycle bin`}
      unit="GB"
      bind:value={limits['skep:recycle_bytes']}
    />
    <AmountField
      label={t`Time in a recycle bin`}
      unit="days"
      bind:value={limits['skep:recycle_seconds']}
    />
  </div>
  {#if isNewPolicy && policy}<PolicyPreview {policy} datasources={[datasource.Name]} />
  {:else if isNewPolicy}<Outcome icon="warn">
      {t`The old versions of all files in ${datasource.Name} will be removed for good.`}
    </Outcome>{/if}
</ChangeDialog>
