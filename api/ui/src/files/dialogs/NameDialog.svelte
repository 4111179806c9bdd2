<script lang="ts">
  import { onMount } from 'svelte';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Field from '../../ui/Field.svelte';
  import { splitName, type Item } from '../item';

  interface Props {
    title: string;
    action: string;
    item?: Item;
    save: (name: string) => Promise<unknown>;
    onclose: () => void;
  }
  let { item, save, ...dialog }: Props = $props();
  let input: HTMLInputElement;

  onMount(() => item && input.setSelectionRange(0, splitName(item).stem.length));

  async function onsubmit() {
    const name = input.value.trim();
    if (!name || name.includes('/')) throw new Error(t`A name can't be empty or contain a slash`);
    if (name !== item?.name) await save(name);
  }
</script>

<Dialog {...dialog} {onsubmit}>
  <Field label={t`Name`}>
    <input
      class="input"
      dir="auto"
      autocomplete="off"
      required
      value={item?.name}
      bind:this={input}
    />
  </Field>
</Dialog>
