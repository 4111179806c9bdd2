<!-- Edits the labels of a list. A stored choice keeps its key, so items keep their values. -->
<script lang="ts">
  import type { Choice } from '../../files/fields/definitions';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';

  let { choices = $bindable() }: { choices: Choice[] } = $props();
  let added = $state(-1);

  function add() {
    added = choices.length;
    choices.push({ key: '', value: '' });
  }

  const isRepeated = (label: string, index: number) =>
    choices.slice(0, index).some(({ value }) => value.trim() === label.trim());
</script>

<fieldset class="plain">
  <legend class="label">{t`Choices`}</legend>
  {#each choices as choice, index (choice)}
    <div class="line">
      <input
        class="input"
        dir="auto"
        required
        pattern=".*\S.*"
        aria-label={t`Choice ${index + 1}`}
        bind:value={choice.value}
        {@attach (input: HTMLInputElement) => void (index === added && input.focus())}
        {@attach (input: HTMLInputElement) =>
          input.setCustomValidity(
            isRepeated(choice.value, index) ? t`The list has this already.` : '',
          )}
      />
      <IconButton
        icon="close"
        label={t`Remove choice ${index + 1}`}
        disabled={choices.length === 1}
        onclick={() => choices.splice(index, 1)}
      />
    </div>
  {/each}
  <div>
    <button class="btn btn-s" type="button" onclick={add}>
      <Icon name="plus" small />{t`Add a choice`}
    </button>
  </div>
</fieldset>
