<script lang="ts">
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import Browser from './Browser.svelte';
  import { liveSearch } from './live-search.svelte';
  import MissingResults from './MissingResults.svelte';
  import { sorted, type Order } from './order';

  let order = $state<Order>();

  const found = liveSearch(() => ({ Type: 'LEAF', LastStoredFirst: true }));
  const items = $derived(found.value?.items ?? []);
</script>

<Shell title={t`Recent`}>
  <Browser
    label={t`Recent`}
    items={order ? sorted(items, order) : items}
    isStale={!!found.error}
    bind:order
  >
    <div class="place"><h1>{t`Recent`}</h1></div>
    <Problem error={found.error} retry={found.refresh} />
    <MissingResults answer={found.value?.answer} />
    {#snippet empty()}
      {#if found.value}<Empty
          icon="clock"
          title={t`Nothing has changed lately`}
          text={t`New and changed files appear here.`}
        />
      {:else if found.loading}<Skeleton />{/if}
    {/snippet}
  </Browser>
</Shell>
