<script lang="ts">
  import { t } from '../../language/language';
  import AmountField from '../../ui/AmountField.svelte';
  import Fold from '../../ui/Fold.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { refuseIfChanged } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import PeriodRail from './PeriodRail.svelte';
  import PolicyPreview from './PolicyPreview.svelte';
  import { AFTER_DELETION, listPolicies, policyPath, type Policy } from './versioning';

  const ALL = -1;
  interface Props {
    policy: Policy;
    users: string[];
    datasources: string[];
    onclose: () => void;
  }
  let { policy: stored, users, datasources, onclose }: Props = $props();

  let name = $state(stored.Name);
  // The name is kept apart, so that typing it does not repeat the preview.
  const policy = $state({ ...structuredClone(stored), Name: 'Preview' });

  async function check() {
    const latest = (await listPolicies()).find(({ Uuid }) => Uuid === stored.Uuid);
    if (latest) refuseIfChanged(stored, latest);
  }
</script>

<ChangeDialog
  title={stored.Name || t`New versioning policy`}
  action={t`Save policy`}
  calls={[['POST', policyPath(policy), { ...policy, Name: name }]]}
  {check}
  values={[name, policy]}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={name} />
  <table aria-label={t`Periods`}>
    <thead>
      <tr>
        <th>{t`From age (10m, 3h, 1d)`}</th><th>{t`Versions to keep`}</th><th>
          <IconButton
            icon="plus"
            small
            label={t`Add a period`}
            onclick={() => policy.KeepPeriods.push({ IntervalStart: '365d', MaxNumber: 1 })}
          />
        </th>
      </tr>
    </thead>
    <tbody>
      {#each policy.KeepPeriods as period, index (period)}
        <tr>
          <td>
            <input
              class="input"
              required
              aria-label={t`Start of period ${index + 1}`}
              bind:value={period.IntervalStart}
            />
          </td>
          <td>
            <input
              class="input"
              type="number"
              min="0"
              placeholder={t`All`}
              aria-label={t`Versions in period ${index + 1}`}
              bind:value={
                () => (period.MaxNumber === ALL ? null : period.MaxNumber),
                (count) => (period.MaxNumber = count ?? ALL)
              }
            />
          </td>
          <td>
            <IconButton
              icon="close"
              small
              label={t`Remove period ${index + 1}`}
              onclick={() => policy.KeepPeriods.splice(index, 1)}
            />
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  <PeriodRail periods={policy.KeepPeriods} />
  <div class="two">
    <SelectField
      label={t`After permanent deletion`}
      options={AFTER_DELETION}
      bind:value={policy.NodeDeletedStrategy}
    />
    <AmountField
      label={t`Always keep for`}
      unit="hours"
      placeholder="24"
      hint={t`Every version that was current within this time stays. Empty or 0 means 24 hours.`}
      bind:value={
        () => Number(policy.KeepAllSeconds), (seconds) => (policy.KeepAllSeconds = String(seconds))
      }
    />
  </div>
  <Fold label={t`Size limits`}>
    {#each [['MaxTotalSize', t`All versions of a file`], ['MaxSizePerFile', t`Old versions of a file`], ['IgnoreFilesGreaterThan', t`Each old version`]] as const as [field, label]}
      <AmountField
        {label}
        unit="GB"
        bind:value={() => Number(policy[field]), (bytes) => (policy[field] = String(bytes || ALL))}
      />
    {/each}
  </Fold>
  <PolicyPreview {policy} datasources={users.length ? users : datasources} />
  {#if !users.length}<p class="small soft">
      {t`Nothing is removed until a datasource uses this policy.`}
    </p>{/if}
</ChangeDialog>
