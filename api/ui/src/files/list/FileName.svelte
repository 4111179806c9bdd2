<script lang="ts">
  import { labelOf, splitName, type Item } from '../item';

  let { item }: { item: Item } = $props();
  const { stem, extension } = $derived(splitName({ ...item, name: labelOf(item.path) }));
</script>

<bdi class="file" title={item.name}>
  <span class="stem">{stem}</span><span class="ext">{extension}</span>
</bdi>
