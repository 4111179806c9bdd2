<!-- The detail of an event, with paths in place of ids and dates in place of stamps. -->
<script lang="ts">
  import { formatMoment } from '../../core/format';
  import { t } from '../../language/language';
  import ItemPath from '../ItemPath.svelte';

  let { detail }: { detail: string } = $props();

  const dated = $derived(
    detail.replace(/(?<=ends at )\d{16}/g, (stamp) => formatMoment(Number(stamp) / 1e6)),
  );
  const change = $derived(/^before: (.*?); after: (.*)$/s.exec(dated));
</script>

{#snippet side(title: string, text: string)}
  <dt>{title}</dt>
  <dd>
    {#each text
      .replace(/^nothing$/, '–')
      .split(/(?<=root |at )([\da-f]{32})/) as part, index (index)}{#if index % 2}<ItemPath
          id={part}
        />{:else}{part}{/if}{/each}
  </dd>
{/snippet}

{#if change}
  <dl class="facts">{@render side(t`Before`, change[1])}{@render side(t`After`, change[2])}</dl>
{:else}<p>{dated}</p>{/if}
