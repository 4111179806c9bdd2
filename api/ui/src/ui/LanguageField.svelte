<!-- Chooses one of the server's languages. Each is named in its own words. -->
<script lang="ts">
  import { session } from '../core/session.svelte';
  import { LANGUAGES, t } from '../language/language';
  import SelectField from './SelectField.svelte';

  interface Props {
    label: string;
    /** The label of the empty choice. */
    none: string;
    value: string;
  }
  let { label, none, value = $bindable() }: Props = $props();

  function nameOf(tag: string) {
    const name = new Intl.DisplayNames(tag, { type: 'language' }).of(tag) ?? tag;
    return name.charAt(0).toUpperCase() + name.slice(1);
  }

  const names = $derived(Object.fromEntries(session.languages.map((tag) => [tag, nameOf(tag)])));
  const isPartial = $derived(value !== '' && !LANGUAGES.includes(value));
</script>

<SelectField
  {label}
  options={{ '': none, ...names }}
  hint={isPartial ? t`This language covers signing in, public links and emails.` : undefined}
  bind:value
/>
