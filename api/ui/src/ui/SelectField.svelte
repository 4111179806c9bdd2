<script lang="ts">
  import Field from './Field.svelte';

  interface Props {
    label: string;
    hint?: string;
    value: string;
    /** The labels by value. */
    options: Record<string, string>;
  }
  let { label, hint, value = $bindable(), options }: Props = $props();
</script>

<Field {label} {hint}>
  <select class="input" bind:value>
    {#each Object.entries(options) as [value, text] (value)}<option {value}>{text}</option>{/each}
  </select>
</Field>
