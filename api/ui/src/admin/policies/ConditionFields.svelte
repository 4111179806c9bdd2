<script lang="ts">
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import { EXAMPLES, factOf, TESTS, type Rule } from './rules';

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
    <div class="line wrap">
      {factOf(key)}
      <select
        class="select select-quiet"
        aria-label={t`Test of ${factOf(key)}`}
        bind:value={() => Boolean(options.not), (not) => set(key, 'not', not)}
      >
        <option value={false}>{is}</option><option value={true}>{isNot}</option>
      </select>
      <input
        class="input grow"
        required
        type={type === 'GreaterThanCondition' ? 'number' : 'text'}
        readonly={type === 'BooleanCondition'}
        aria-label={t`Value for ${factOf(key)}`}
        bind:value={() => options[option], (value) => set(key, option, value)}
      />
      <IconButton
        icon="close"
        small
        label={t`Remove the condition on ${factOf(key)}`}
        onclick={() => delete conditions[key]}
      />
    </div>
  {/each}
  <div class="line wrap">
    {#each offered as [label, key, type, options] (label)}<button
        class="btn btn-s"
        type="button"
        onclick={() => (conditions[key] = { type, jsonOptions: JSON.stringify(options) })}
      >
        <Icon name="plus" small />{label}
      </button>{/each}
  </div>
</fieldset>

<style>
  input {
    flex-basis: 180px;
  }
</style>
