<script lang="ts">
  import { untrack } from 'svelte';
  import { t } from '../../language/language';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { dayName, DAYS, scheduleOf } from './schedule';

  let { value = $bindable(), zone = $bindable() }: { value: string; zone: string } = $props();

  const zones = [untrack(() => zone), 'UTC', ...Intl.supportedValuesOf('timeZone')].sort();
  const schedule = $derived(scheduleOf(value));

  function change(some: Partial<typeof schedule>) {
    const { days, from, until } = { ...schedule, ...some };
    // A time field cannot show the end of the day as 24:00.
    value = [days.join(), from, until.replace('00:00', '24:00')].join('/');
  }
</script>

<Checkboxes
  label={t`Weekdays`}
  options={Object.fromEntries(DAYS.map((day) => [day, dayName(day, 'short')]))}
  bind:value={() => schedule.days, (days: string[]) => change({ days })}
/>
{#if !schedule.days.length}<p class="small is-bad" role="alert">
    {t`Choose at least one day.`}
  </p>{/if}
<div class="line wrap">
  <TextField
    label={t`From`}
    type="time"
    required
    bind:value={() => schedule.from, (from: string) => change({ from })}
  />
  <TextField
    label={t`Until`}
    type="time"
    required
    bind:value={
      () => schedule.until.replace('24:00', '00:00'), (until: string) => change({ until })
    }
  />
  <SelectField
    label={t`Time zone`}
    options={Object.fromEntries(zones.map((name) => [name, name.replaceAll('_', ' ')]))}
    bind:value={zone}
  />
</div>
