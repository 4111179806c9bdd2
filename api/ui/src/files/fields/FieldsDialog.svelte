<!-- Saves the fields that were edited, all or none. Others may have changed the rest meanwhile. -->
<script lang="ts">
  import { put } from '../../core/api';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import type { Item } from '../item';
  import { change } from '../operations';
  import type { FieldDefinition } from './definitions';
  import FieldInput from './FieldInput.svelte';
  import { jsonOf, textOf } from './values';

  interface Props {
    item: Item;
    fields: FieldDefinition[];
    onclose: () => void;
  }
  let { item, fields, onclose }: Props = $props();

  const shown = fields.map((field) => textOf(field, item.notes?.[field.name]));
  const texts = $state([...shown]);

  async function onsubmit() {
    const MetaDatas = fields
      .map((field, index) => ({
        NodeUuid: item.id,
        Namespace: field.name,
        JsonValue: jsonOf(field, texts[index]),
      }))
      .filter((_, index) => texts[index] !== shown[index]);
    if (MetaDatas.length)
      await change([item], t`Saving…`, () => put('/a/user-meta/update', { MetaDatas }));
  }
</script>

<Dialog
  title={t`Fields of ${item.name}`}
  action={t`Save fields`}
  values={texts}
  {onsubmit}
  {onclose}
>
  {#each fields as field, index (field.name)}<FieldInput {field} bind:text={texts[index]} />{/each}
</Dialog>
