<script lang="ts">
  import { pause, query } from '../core/api';
  import { plural } from '../core/format';
  import { resource } from '../core/resource.svelte';
  import { navigate, route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import Browser from './Browser.svelte';
  import { watchFolder } from './changes';
  import { itemOfNode, type TreeNode } from './item';
  import { sorted, type Order } from './order';

  const RESULTS_MAX = 200;
  const TYPING_MS = 150;
  const text = $derived(route.query.get('q') ?? '');
  const place = $derived(route.query.get('in') ?? '');
  let order = $state<Order>();

  const found = resource(async (signal) => {
    if (!text.trim()) return [];
    const Query = { FreeString: text, PathPrefix: place ? [place] : [] };
    await pause(TYPING_MS);
    const { Results = [] } = await query<{ Results?: TreeNode[] }>(
      '/a/search/nodes',
      { Query, Size: RESULTS_MAX },
      { signal },
    );
    return Results.map(itemOfNode);
  });
  const items = $derived(found.value ?? []);

  $effect(() => watchFolder(place, found.refresh, 3000));

  const search = (changed: object) =>
    navigate(`/search?${new URLSearchParams({ q: text, in: place, ...changed })}`, {
      replace: true,
    });
</script>

<Shell title="Search">
  <Browser
    label="Results"
    items={order ? sorted(items, order) : items}
    isStale={!!found.error}
    bind:order
  >
    <h1 class="unseen">Search</h1>
    <div class="place" role="search">
      <label class="search grow">
        <Icon small name="search" />
        <input
          type="search"
          aria-label="Search"
          placeholder="Search"
          bind:value={() => text, (q) => search({ q })}
          {@attach (input) => input.focus()}
        />
      </label>
      <select
        class="select"
        aria-label="Where to search"
        bind:value={() => place, (slug) => search({ in: slug })}
      >
        <option value="">Everywhere</option>
        {#each session.workspaces as { slug, label } (slug)}<option value={slug}>
            {label}
          </option>{/each}
      </select>
      <span class="small soft" role="status">
        {items.length === RESULTS_MAX ? 'The first' : ''}
        {plural(items.length, 'result')}
      </span>
    </div>
    <Problem error={found.error} retry={found.refresh} />
    {#snippet empty()}
      {#if found.value && !found.error}
        <Empty
          icon="search"
          title={text ? 'Nothing found' : 'What are you looking for?'}
          text="Search looks at names, tags and the text of documents."
        />
      {:else if found.loading}<Skeleton />{/if}
    {/snippet}
  </Browser>
</Shell>

<style>
  select {
    inline-size: 150px;
  }
</style>
