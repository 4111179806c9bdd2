<script lang="ts">
  import { labelOf, nameOf, splitName, type Item } from '../item';

  let { item }: { item: Item } = $props();
  // During a rename, the name is ahead of the path.
  const isRenamed = $derived(item.path.includes('/') && item.name !== nameOf(item.path));
  const { stem, extension } = $derived(
    splitName(isRenamed ? item : { ...item, name: labelOf(item.path) }),
  );
  // A narrow list cuts a long name before this end, by which the names of photos differ.
  const end = $derived(/(?<=.{12})[!-~]{1,6}$/.exec(stem)?.[0] ?? '');
</script>

<bdi class="file" title={item.name}>
  <span class="stem">{stem.slice(0, stem.length - end.length)}<span>{end}</span></span><span
    class="ext"
    data-end={end}
  >
    {extension}
  </span>
</bdi>
