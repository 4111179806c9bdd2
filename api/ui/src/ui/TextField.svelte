<script lang="ts" generics="Value">
  import type { HTMLInputAttributes } from 'svelte/elements';
  import Field from './Field.svelte';

  type Props = Omit<HTMLInputAttributes, 'value'> & { label: string; hint?: string; value: Value };
  let { label, hint, value = $bindable(), ...rest }: Props = $props();
</script>

<Field {label} {hint}><input class="input" autocomplete="off" {...rest} bind:value /></Field>
