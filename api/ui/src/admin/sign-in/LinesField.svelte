<!-- Edits a list of texts, one in each line. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../ui/Field.svelte';

  let {
    label,
    hint,
    value = $bindable(),
  }: { label: string; hint: string; value?: string[] } = $props();
  let text = $state(untrack(() => value?.join('\n') ?? ''));

  function change(typed: string) {
    text = typed;
    value = typed.split('\n').flatMap((line) => line.trim() || []);
  }
</script>

<Field {label} {hint}>
  <textarea class="input" rows="2" spellcheck="false" bind:value={() => text, change}></textarea>
</Field>
