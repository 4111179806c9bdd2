<script lang="ts">
  import type { Snippet } from 'svelte';
  import { formatBytes, formatMoment, formatWhen } from '../../core/format';
  import { folderUrl, itemUrl } from '../../core/router.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';

  import { kindOf, tagsOf, type Item } from '../item';
  import { pendingText } from '../pending';
  import FileName from './FileName.svelte';
  import Marks from './Marks.svelte';
  import Passage from './Passage.svelte';

  let { item, isSelected, cell }: { item: Item; isSelected: boolean; cell: Snippet<[Item]> } =
    $props();
</script>

<span role="gridcell" class="c-pick">
  <input
    class="tick"
    type="checkbox"
    tabindex="-1"
    aria-label={t`Select ${item.name}`}
    checked={isSelected}
  />
</span>
<span role="gridcell" class="name">
  <Icon name={kindOf(item)} class="kind-{kindOf(item)}" />
  <a
    href={(item.isFolder ? folderUrl : itemUrl)(item.path, item.at)}
    aria-label={item.name}
    tabindex="-1"
    draggable="false"
  >
    <FileName {item} />
  </a>
  <Marks {item} />
  {#each tagsOf(item).slice(0, 2) as tag (tag)}<span class="chip chip-flat clip only-wide">
      {tag}
    </span>{/each}
  {#if item.passage?.length}<Passage pieces={item.passage} />{/if}
</span>
<!-- The history has no folder sizes. -->
<span role="gridcell" class="cell c-size">
  {item.isFolder && !item.size ? '–' : formatBytes(item.size)}
</span>
<span role="gridcell" class="cell c-when" title={formatMoment(item.modified)}>
  {formatWhen(item.modified)}
</span>
<span role="gridcell" class="cell line clip c-by">
  {#if pendingText(item)}{pendingText(item)}{:else}{@render cell(item)}{/if}
</span>
<span role="gridcell" class="c-more">
  <!-- Rows are created while scrolling, and a plain button is much cheaper than an IconButton. -->
  <button class="btn-icon btn-icon-s more" tabindex="-1" aria-label={t`Actions for ${item.name}`}>
    <Icon small name="more" />
  </button>
</span>

<style>
  .c-pick {
    align-self: stretch;
    align-items: center;
  }
  .chip {
    display: block;
    max-inline-size: 30%;
  }
  .c-by:empty::before {
    content: none;
  }
</style>
