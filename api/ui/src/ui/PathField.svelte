<!-- The path of an item, which can be chosen, or typed as the page shows it. -->
<script lang="ts">
  import { typedPath } from '../core/item-id';
  import { openDialog } from '../core/overlays.svelte';
  import ChooseDialog from '../files/dialogs/ChooseDialog.svelte';
  import { t } from '../language/language';
  import Field from './Field.svelte';
  import Icon from './Icon.svelte';

  interface Props {
    label: string;
    hint?: string;
    value: string;
    required?: boolean;
    withFiles?: boolean;
  }
  let { label, hint, value = $bindable(), required, withFiles }: Props = $props();

  let typed = $state('');
  const choose = () => openDialog(ChooseDialog, { withFiles, onchoose: (path) => (value = path) });
</script>

<Field {label} {hint}>
  <div class="line">
    <input
      class="input grow"
      autocomplete="off"
      placeholder={t`workspace/folder`}
      {required}
      bind:value={
        () => (typedPath(typed) === value ? typed : value),
        (text) => (value = typedPath((typed = text)))
      }
    />
    <button class="btn" type="button" onclick={choose}><Icon name="folder" />{t`Browse…`}</button>
  </div>
</Field>
