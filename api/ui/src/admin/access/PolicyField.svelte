<!-- Chooses the policy that limits an access, and asks for the values that it needs. -->
<script lang="ts">
  import { dayOf, nowSeconds } from '../../core/forms';
  import { t } from '../../language/language';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import HoursField from '../policies/HoursField.svelte';
  import { timeZone, type PolicyGroup } from '../policies/rules';
  import { ASKING, isForAnybody, valuesText } from './grant-policies';
  import type { Times } from './times';

  interface Props {
    groups: PolicyGroup[];
    /** The id of the policy that the access has now. */
    present?: string;
    /** The id of a policy, a key of `ASKING`, or an empty text. */
    value: string;
    times: Times;
  }
  let { groups, present, value = $bindable(), times = $bindable() }: Props = $props();

  const LAST_DAY = '9999-12-31';
  const today = dayOf(nowSeconds());
  const asking = Object.entries(ASKING).map(([choice, name]) => [choice, `${name}…`]);
  const stored = $derived(
    groups
      .filter((group) => isForAnybody(group) || group.Uuid === present)
      .map((group) => [group.Uuid, isForAnybody(group) ? group.Name : t`${group.Name} (as now)`]),
  );
  const values = $derived(valuesText(groups.find(({ Uuid }) => Uuid === value)));
</script>

<SelectField
  label={t`Limit by a policy`}
  hint={t`It limits all their entries in this workspace, but not access through other groups or roles.`}
  options={Object.fromEntries([['', t`No policy`], ...asking, ...stored])}
  bind:value
/>
{#if value === 'ask:hours'}
  <HoursField bind:value={times.hours} bind:zone={times.zone} />
{:else if value in ASKING}
  {const isPeriod = $derived(value === 'ask:period')}
  {#if isPeriod}
    <TextField label={t`First day`} type="date" required bind:value={times.firstDay} />
  {/if}
  <TextField
    label={t`Last day`}
    hint={t`The access ends when this day is over in the time zone ${timeZone}.`}
    type="date"
    required
    min={isPeriod && times.firstDay > today ? times.firstDay : today}
    max={LAST_DAY}
    bind:value={times.lastDay}
  />
{:else if values}<p class="small">{values}</p>{/if}
