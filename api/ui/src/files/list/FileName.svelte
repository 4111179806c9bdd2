<script lang="ts">
  import { labelOf, nameOf, splitName, type Item } from '../item';

  let { item }: { item: Item } = $props();
  // During a rename, the name is ahead of the path.
  const isRenamed = $derived(item.path.includes('/') && item.name !== nameOf(item.path));
  const { stem, extension } = $derived(
    splitName(isRenamed ? item : { ...item, name: labelOf(item.path) }),
  );
</script>

<bdi class="file" title={item.name}>
  <span class="stem">{stem}</span><span class="ext">{extension}</span>
</bdi>
