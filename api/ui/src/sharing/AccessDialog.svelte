<script lang="ts">
  import { labelOf, type Item } from '../files/item';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import OtherAccess from './OtherAccess.svelte';

  let { item, onclose }: { item: Item; onclose: () => void } = $props();
</script>

<Dialog title={t`Access to ${labelOf(item.path)}`} {onclose}>
  <OtherAccess items={[item]} onopen={onclose} />
</Dialog>
