<!-- The search's conditions on fields, and a list of the fields that can be added. -->
<script lang="ts">
  import { liveResource } from '../../core/changes.svelte';
  import { route } from '../../core/router.svelte';
  import { t } from '../../language/language';
  import IconButton from '../../ui/IconButton.svelte';
  import { ANY_VALUE, boundsOf, isWhole, rangeOf } from './conditions';
  import { FIELD_PREFIX, listFields } from './definitions';
  import { hasRange, optionsOf } from './values';

  let { onchange }: { onchange: (changed: Record<string, string>) => void } = $props();

  const fields = liveResource(listFields);
  const searchable = $derived(
    fields.value?.filter(({ stored, isHidden }) => stored.Indexable && !isHidden) ?? [],
  );
  const offered = $derived(searchable.filter(({ name }) => !route.query.get(name)));
  const used = $derived(
    [...route.query].filter(([name, condition]) => condition && name.startsWith(FIELD_PREFIX)),
  );
  let added = $state('');

  function add({ currentTarget }: { currentTarget: HTMLSelectElement }) {
    added = currentTarget.value;
    currentTarget.value = '';
    onchange({ [added]: ANY_VALUE });
  }
</script>

{#each fields.value ? used : [] as [name, condition] (name)}
  {const field = $derived(fields.value?.find((it) => it.name === name))}
  {const label = $derived(field?.label ?? name.slice(FIELD_PREFIX.length))}
  {const options = $derived(field && optionsOf(field))}
  {const set = (value: string) => onchange({ [name]: value || ANY_VALUE })}
  <span
    class="chip chip-on"
    role="group"
    aria-label={label}
    {@attach (chip: HTMLElement) => {
      if (name === added) chip.querySelector<HTMLElement>('input, select')?.focus();
    }}
  >
    <bdi class="clip">{label}</bdi>
    {#if options}
      <select aria-label={label} bind:value={() => condition, set}>
        <option value={ANY_VALUE}>{t`Any value`}</option>
        {#each options as [value, text], index (index)}<option {value}>{text}</option>{/each}
      </select>
    {:else if field && hasRange(field)}
      {const { from, to } = $derived(boundsOf(condition))}
      {const type = $derived(field.type === 'date' ? 'date' : 'text')}
      <input
        {type}
        aria-label={t`${label} from`}
        placeholder={t`from`}
        value={from}
        oninput={({ currentTarget }) => set(rangeOf(currentTarget.value, to))}
      />–<input
        {type}
        aria-label={t`${label} up to`}
        placeholder={t`up to`}
        value={to}
        oninput={({ currentTarget }) => set(rangeOf(from, currentTarget.value))}
      />
      {#if type === 'text' && [from, to].some((bound) => bound && !isWhole(bound))}
        <span role="status">{t`A whole number, without separators.`}</span>
      {/if}
    {:else}
      <input
        aria-label={label}
        placeholder={t`Any value`}
        bind:value={() => (condition === ANY_VALUE ? '' : condition), set}
      />
    {/if}
    <IconButton
      small
      icon="close"
      label={t`Remove ${label}`}
      onclick={() => onchange({ [name]: '' })}
    />
  </span>
{/each}
{#if offered.length}
  <select class="chip" aria-label={t`Field`} onchange={add}>
    <option value="">{t`Field`}</option>
    {#each offered as { name, label } (name)}<option value={name}>{label}</option>{/each}
  </select>
{/if}

<style>
  .chip {
    max-inline-size: 100%;
    min-block-size: 28px;
  }
  span.chip {
    flex-wrap: wrap;
    column-gap: var(--s2);
    border-radius: 14px;
  }
  input,
  select {
    field-sizing: content;
    max-inline-size: 200px;
  }
  span > :is(input, select) {
    min-inline-size: 32px;
    min-block-size: 24px;
    padding: 0 var(--s1);
    border: 1px solid var(--line-control);
    border-radius: var(--radius-2);
    background: var(--sheet);
  }
</style>
