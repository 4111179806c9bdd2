<script lang="ts">
  import { t } from '../../language/language';
  import AmountField from '../../ui/AmountField.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import HoursField from './HoursField.svelte';
  import MomentsField from './MomentsField.svelte';
  import { EXAMPLES, factOf, isMoment, isPattern, ITEM_KINDS, TESTS, type Rule } from './rules';
  import WordsField from './WordsField.svelte';

  let { conditions = $bindable(), onFiles }: { conditions: Rule['conditions']; onFiles: boolean } =
    $props();

  const offered = $derived(
    EXAMPLES.filter(([, key]) => !conditions[key] && (onFiles || !key.startsWith('NodeMeta'))),
  );

  function set(key: string, option: string, value: unknown) {
    conditions[key].jsonOptions = JSON.stringify({
      ...JSON.parse(conditions[key].jsonOptions),
      [option]: value,
    });
  }
</script>

<fieldset class="plain">
  <legend class="label">{t`Only when`}</legend>
  {#each Object.entries(conditions) as [key, { type, jsonOptions }] (key)}
    {const [option, is, isNot] = $derived(TESTS[type])}
    {const options = $derived(JSON.parse(jsonOptions))}
    {const label = $derived(t`Value for ${factOf(key)}`)}
    {const read = () => String(options[option])}
    {const write = (value: unknown) => set(key, option, value)}
    <div class="condition" role="group" aria-label={factOf(key)}>
      <div class="line">
        {factOf(key)}
        <select
          class="select select-quiet"
          aria-label={t`Test of ${factOf(key)}`}
          bind:value={() => Boolean(options.not), (not) => set(key, 'not', not)}
        >
          <option value={false}>{is}</option><option value={true}>{isNot}</option>
        </select>
        <span class="grow"></span>
        <IconButton
          icon="close"
          small
          label={t`Remove the condition on ${factOf(key)}`}
          onclick={() => delete conditions[key]}
        />
      </div>
      {#if type === 'OfficeHoursCondition'}
        <HoursField
          bind:value={read, write}
          bind:zone={() => options.zone || 'UTC', (zone) => set(key, 'zone', zone)}
        />
      {:else if isMoment(type)}<MomentsField bind:value={read, write} />
      {:else if isPattern(type) && key !== 'RemoteAddress'}
        <WordsField {label} isExtension={key === 'NodeMetaExtension'} bind:value={read, write} />
      {:else if type === 'GreaterThanCondition'}
        <AmountField
          label={t`Size`}
          unit="MB"
          placeholder="0"
          bind:value={() => Number(read()), write}
        />
      {:else if key === 'NodeMetaType' && read() in ITEM_KINDS}
        <select class="input" aria-label={label} bind:value={read, write}>
          {#each Object.entries(ITEM_KINDS) as [value, text] (value)}<option {value}>
              {text}
            </option>{/each}
        </select>
      {:else}
        <input
          class="input"
          required
          readonly={type === 'BooleanCondition'}
          aria-label={label}
          bind:value={read, write}
        />
      {/if}
    </div>
  {/each}
  <div class="line wrap">
    {#each offered as [label, key, type, options] (label)}<button
        class="btn btn-s"
        type="button"
        onclick={() =>
          (conditions = { ...conditions, [key]: { type, jsonOptions: JSON.stringify(options) } })}
      >
        <Icon name="plus" small />{label}
      </button>{/each}
  </div>
</fieldset>

<style>
  .condition {
    display: grid;
    gap: var(--s2);
    padding-block-end: var(--s3);
    margin-block-end: var(--s1);
    border-block-end: 1px solid var(--line-hair);
  }
</style>
