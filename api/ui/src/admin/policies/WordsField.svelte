<script lang="ts">
  import { untrack } from 'svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import { patternOf, wordsOf, type Words } from './patterns';

  let {
    label,
    isExtension,
    value = $bindable(),
  }: { label: string; isExtension: boolean; value: string } = $props();

  let words = $state.raw(untrack(() => wordsOf(value)));

  function change(some: Partial<Words>) {
    words = { ...words, ...some };
    // People write extensions as "exe bat", ".exe; .bat" or "*.exe".
    const isList = isExtension && words.mode !== 'expression';
    const text = isList ? words.text.replace(/[^\s,;]*\.|[\s;]/g, ',') : words.text;
    value = patternOf({ ...words, text });
  }

  function setMode(mode: Words['mode']) {
    change({
      mode,
      text: mode === 'expression' ? value.replace(/^\(\?i\)/, '') : wordsOf(value).text,
    });
  }
</script>

<input
  class="input"
  required
  aria-label={label}
  bind:value={() => words.text, (text: string) => change({ text })}
/>
<div class="line wrap">
  <select
    class="select select-quiet"
    aria-label={t`How to compare`}
    bind:value={() => words.mode, setMode}
  >
    <option value="part">{t`Contains one of these`}</option>
    <option value="whole">{t`Is one of these`}</option>
    <option value="expression">{t`Regular expression`}</option>
  </select>
  {#if !isExtension}<Checkbox
      label={t`Match case`}
      bind:checked={() => words.matchesCase, (matchesCase: boolean) => change({ matchesCase })}
    />{/if}
</div>
{#if words.mode !== 'expression'}
  <p class="tiny soft">
    {t`Separate several with commas.`}
    {#if !isExtension && /[*?|^$]/.test(words.text)}<b class="strong">
        {t`Signs such as * stand only for themselves here.`}
      </b>{/if}
  </p>
{/if}
