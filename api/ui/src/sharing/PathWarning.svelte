<!-- A cell with one folder shows that folder's contents at its top, and any other cell its items. -->
<script lang="ts">
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import type { Item } from '../files/item';

  let { before, after }: { before: Item[]; after: Item[] } = $props();

  const onlyFolder = (items: Item[]) => (items.length === 1 && items[0].isFolder ? items[0] : null);
  const [was, is] = $derived([before, after].map(onlyFolder));
</script>

{#if after.length && !was !== !is}
  <p class="note is-warn" role="status">
    <Icon name="warn" />
    <span>
      <b class="strong">{t`All paths in this cell will change.`}</b>
      {#if was}{t`Its present files will be in the folder ${was.name}, and new files can only go into its folders.`}{/if}
      {t`Apps that sync it will need the new paths.`}
    </span>
  </p>
{/if}
