<script lang="ts">
  import { formatBytes, formatWhen } from '../../core/format';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import { kindOf, type Item } from '../item';
  import { pendingText } from '../pending';
  import FileName from './FileName.svelte';
  import Marks from './Marks.svelte';
  import Thumbnail from './Thumbnail.svelte';

  let { item, isSelected }: { item: Item; isSelected: boolean } = $props();
</script>

<div role="gridcell">
  <input
    class="tick c-pick"
    type="checkbox"
    tabindex="-1"
    aria-label={t`Select ${item.name}`}
    checked={isSelected}
  />
  <span class="pic">
    <Thumbnail {item}><Icon name={kindOf(item)} class="kind-{kindOf(item)}" /></Thumbnail>
  </span>
  <span class="cap">
    <span class="name"><FileName {item} /></span>
    <Marks {item} />
    <span class="tiny">
      {pendingText(item) ?? (item.isFolder ? formatWhen(item.modified) : formatBytes(item.size))}
    </span>
  </span>
</div>
