<script lang="ts">
  import { toggled } from '../core/forms';
  import Checkbox from './Checkbox.svelte';

  interface Props {
    label: string;
    options: Record<string, string>;
    value: string[];
  }
  let { label, options, value = $bindable() }: Props = $props();
</script>

<fieldset class="plain">
  <legend class="label">{label}</legend>
  <div class="line wrap">
    {#each Object.entries(options) as [option, text] (option)}
      <Checkbox
        label={text}
        bind:checked={() => value.includes(option), () => (value = toggled(value, option))}
      />
    {/each}
  </div>
</fieldset>

<style>
  .line {
    column-gap: var(--s4);
  }
</style>
