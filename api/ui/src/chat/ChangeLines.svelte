<!-- Sums up the changes between two messages, in one line for each person. -->
<script lang="ts">
  import { plural } from '../core/format';
  import { itemUrl } from '../core/router.svelte';
  import { nameOf } from '../files/item';
  import { authorOf, type Change } from '../files/time/history.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';

  let { changes }: { changes: Change[] } = $props();

  const SHOWN_MAX = 20;
  // Two people may have the same name. All visitors of links share one line.
  const keyOf = (change: Change) => change.Login;
</script>

{#each Map.groupBy(changes, keyOf) as [key, own] (key)}
  {const author = $derived(authorOf(own[0]))}
  {const latest = $derived([...new Map(own.map((change) => [change.Uuid, change])).values()])}
  <details class="event-fold">
    <summary class="event">
      <Icon small name="edit" />{t`${author || 'Skep'} changed ${plural(latest.length, 'item')}`}
    </summary>
    {#each latest.slice(-SHOWN_MAX) as { Uuid, From, To } (Uuid)}
      <a class="small soft clip" href={To ? itemUrl(To) : undefined}>
        <bdi>{nameOf(To ?? From ?? '')}</bdi>
      </a>
    {/each}
  </details>
{/each}

<style>
  summary,
  a {
    line-height: 24px;
  }
  a {
    display: block;
    margin-inline-start: 28px;
  }
</style>
