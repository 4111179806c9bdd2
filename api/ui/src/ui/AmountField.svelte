<!-- Edits a number of bytes or seconds in a larger unit. An empty field stands for 0. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { t } from '../language/language';
  import TextField from './TextField.svelte';

  const UNITS = { MB: 1e6, GB: 1e9, days: 86_400, hours: 3600 };
  const UNIT_NAMES = { MB: 'MB', GB: 'GB', days: t`days`, hours: t`hours` };
  interface Props {
    label: string;
    hint?: string;
    unit: keyof typeof UNITS;
    value: number;
    placeholder?: string;
  }
  let { label, hint, unit, value = $bindable(), placeholder = t`No limit` }: Props = $props();

  const rounded = (amount: number) =>
    Number(amount < 10 ? amount.toPrecision(3) : amount.toFixed(1));
  let shown = $state(untrack(() => (value > 0 ? rounded(value / UNITS[unit]) : null)));

  function set(typed: number | null) {
    shown = typed;
    value = Math.round((typed ?? 0) * UNITS[unit]);
  }
</script>

<TextField
  label="{label} ({UNIT_NAMES[unit]})"
  type="number"
  min="0"
  step="any"
  {hint}
  {placeholder}
  bind:value={() => shown, set}
/>
