<script lang="ts">
  import { untrack } from 'svelte';
  import { t } from '../../language/language';
  import Field from '../../ui/Field.svelte';
  import TextField from '../../ui/TextField.svelte';
  import type { FieldDefinition } from './definitions';
  import { optionsOf } from './values';

  let { field, text = $bindable() }: { field: FieldDefinition; text: string } = $props();

  const { label, type } = $derived(field);
  const options = $derived(optionsOf(field));
  const stored = untrack(() => text);
</script>

{#if options}
  <Field {label}>
    <select class="input" bind:value={text}>
      <option value="">{t`Not set`}</option>
      {#each options as [value, words], index (index)}<option {value}>{words}</option>{/each}
      <!-- An administrator may have removed this choice. -->
      {#if stored && !options.some(([value]) => value === stored)}<option>{stored}</option>{/if}
    </select>
  </Field>
{:else if type === 'textarea' || type === 'json' || stored.includes('\n')}
  <Field {label}>
    <textarea class={['input', type === 'json' && 'mono']} dir="auto" rows="3" bind:value={text}
    ></textarea>
  </Field>
{:else if type === 'date'}<TextField {label} type="date" max="9999-12-31" bind:value={text} />
{:else if type === 'integer'}
  <TextField
    {label}
    hint={t`A whole number, without separators.`}
    pattern={String.raw`\s*-?\d{1,19}\s*`}
    bind:value={text}
  />
{:else}
  <TextField
    {label}
    dir="auto"
    hint={type === 'tags' ? t`Separate them with commas.` : undefined}
    bind:value={text}
  />
{/if}
