<!-- The organisation's colour, default language and links. -->
<script lang="ts">
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import IconButton from '../../ui/IconButton.svelte';
  import LanguageField from '../../ui/LanguageField.svelte';
  import TextField from '../../ui/TextField.svelte';

  const LINKS_MAX = 4;
  const HONEY = '#f6b81f';

  interface Props {
    accent: string;
    language: string;
    links: Schema<'skepOrganisationLink'>[];
  }
  let { accent = $bindable(), language = $bindable(), links = $bindable() }: Props = $props();
</script>

<div class="two">
  <div class="line colour">
    <div class="grow">
      <TextField
        label={t`Accent colour`}
        placeholder={t`Like #1a5fb4`}
        pattern={'#[0-9a-fA-F]{6}'}
        bind:value={accent}
      />
    </div>
    <input
      class="input"
      type="color"
      aria-label={t`Pick a colour`}
      value={/^#[\da-f]{6}$/i.test(accent) ? accent : HONEY}
      oninput={({ currentTarget }) => (accent = currentTarget.value)}
    />
  </div>
  <LanguageField label={t`Default language`} none={t`None`} bind:value={language} />
</div>
{#each links as link, index (link)}
  <div class="line">
    <div class="two grow">
      <TextField
        label={t`Label of link ${index + 1}`}
        required
        maxlength={60}
        bind:value={link.Label}
      />
      <TextField
        label={t`Address of link ${index + 1}`}
        type="url"
        required
        bind:value={link.Url}
      />
    </div>
    <IconButton
      icon="close"
      label={t`Remove link ${index + 1}`}
      onclick={() => (links = links.toSpliced(index, 1))}
    />
  </div>
{/each}
<div class="line wrap">
  <button
    class="btn btn-s"
    type="button"
    disabled={links.length >= LINKS_MAX}
    onclick={() => (links = [...links, { Label: '', Url: '' }])}
  >
    {t`Add a link`}
  </button>
  <p class="tiny soft">
    {t`An imprint or a privacy notice appears at sign-in, on public links and in emails.`}
  </p>
</div>

<style>
  .line:not(.wrap) {
    align-items: end;
  }
  .colour {
    align-self: start;
  }
  [type='color'] {
    flex: none;
    inline-size: 48px;
    padding: 2px 4px;
    cursor: pointer;
  }
</style>
