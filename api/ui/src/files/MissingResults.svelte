<!-- Says what a search could not look at. -->
<script lang="ts">
  import { formatList, formatNumber, plural } from '../core/format';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import { labelOf } from './item';

  let { answer }: { answer?: Schema<'restSearchResults'> } = $props();

  const text = $derived.by(() => {
    if (!answer) return '';
    const { Silent, Datasources, Incomplete, CutShort } = answer;
    if (Silent.length > 0) {
      const responded = formatNumber(Datasources - Silent.length);
      const places = formatList(Silent.flatMap(({ Workspaces }) => Workspaces.map(labelOf)));
      return [
        t`${responded} of ${plural(Datasources, 'datasource')} responded.`,
        ...Silent.flatMap(({ Name }) => (Name ? t`The datasource ${Name} doesn’t respond.` : [])),
        t`Results from ${places} are missing.`,
      ].join(' ');
    }
    if (CutShort)
      return t`Some items may be missing: there are too many to search in the past, or the history doesn’t reach back this far. Try one workspace at a time.`;
    return Incomplete ? t`Some items may be missing: the server is still indexing.` : '';
  });
</script>

{#if answer?.Approximate}<p class="note note-top" role="status">
    {t`Nothing matches exactly. These items have similar words.`}
  </p>{/if}
{#if text}<p class="note note-top is-warn" role="status">{text}</p>{/if}
