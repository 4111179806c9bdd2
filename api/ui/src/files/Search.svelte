<script lang="ts">
  import { formatNumber, plural } from '../core/format';
  import { debounced } from '../core/forms';
  import { resource } from '../core/resource.svelte';
  import { navigate, route } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import Browser from './Browser.svelte';
  import { liveSearch, RESULTS_MAX } from './live-search.svelte';
  import { sorted, type Order } from './order';
  import { FILTERS } from './search-filters';

  const text = $derived(route.query.get('q') ?? '');
  const place = $derived(route.query.get('in') ?? '');
  let order = $state<Order>();

  const tag = $derived(route.query.get('tag'));
  const filters = $derived(
    [...route.query].filter(([name, value]) => value && Object.hasOwn(FILTERS, name)),
  );
  const isAsked = $derived(text.trim() || tag || filters.length);
  const found = liveSearch(() =>
    isAsked
      ? Object.assign(
          { FreeString: text, Tags: tag ?? '', PathPrefix: place ? [place] : [] },
          ...filters.map(([name, value]) => FILTERS[name].conditions(value)),
        )
      : undefined,
  );
  const items = $derived(found.value?.items ?? []);
  // Counting reads many more results, so it follows the search instead of delaying it.
  const counted = resource(async (signal) => {
    const Query = found.value?.Query;
    if (!Query) return;
    const wanted = { Query, Size: 1, WithCounts: true };
    return (await debounced<Schema<'restSearchResults'>>('/a/search/nodes', wanted, signal)).Counts;
  });
  const counts = $derived(counted.error ? undefined : counted.value);
  const atLeast = (count = 0) => `${formatNumber(count)}${counts?.HasMore ? '+' : ''}`;
  const summary = $derived.by(() => {
    const shown = plural(items.length, 'result');
    if (items.length < RESULTS_MAX) return shown;
    return counts ? t`The first ${shown} of ${atLeast(counts.All)}` : t`The first ${shown}`;
  });

  /** Adds the count to an option. Once its filter is set, the results say nothing about the others. */
  const withCount = (filter: string, label: string, count?: number) =>
    counts && !route.query.get(filter) ? `${label} (${atLeast(count)})` : label;

  const search = (changed: object) =>
    navigate(`/search?${new URLSearchParams({ ...Object.fromEntries(route.query), ...changed })}`, {
      replace: true,
    });
</script>

<Shell title={t`Search`}>
  <Browser
    label={t`Results`}
    items={order ? sorted(items, order) : items}
    isStale={!!found.error}
    bind:order
  >
    <h1 class="unseen">{t`Search`}</h1>
    <div class="place" role="search">
      <label class="search grow">
        <Icon small name="search" />
        <input
          type="search"
          aria-label={t`Search`}
          placeholder={t`Search`}
          bind:value={() => text, (q) => search({ q })}
          {@attach (input) => input.focus()}
        />
      </label>
    </div>
    <div class="line wrap filters-line">
      <select
        class={['chip', place && 'chip-on']}
        aria-label={t`Where to search`}
        bind:value={() => place, (slug) => search({ in: slug })}
      >
        <option value="">{t`Everywhere`}</option>
        {#each session.workspaces as { slug, label } (slug)}<option value={slug}>
            {withCount('in', label, counts?.Workspaces[slug])}
          </option>{/each}
      </select>
      {#each Object.entries(FILTERS) as [name, { label, options, count }] (name)}
        <select
          class={['chip', route.query.get(name) && 'chip-on']}
          aria-label={label}
          bind:value={() => route.query.get(name) ?? '', (value) => search({ [name]: value })}
        >
          <option value="">
            {label}
          </option>{#each Object.entries(options) as [value, text] (value)}<option {value}>
              {withCount(name, text, counts ? count(value, counts) : 0)}
            </option>{/each}
        </select>{/each}
      <input
        class={['chip', tag && 'chip-on']}
        aria-label={t`Tag`}
        placeholder={t`Tag`}
        size="8"
        bind:value={() => tag ?? '', (tag) => search({ tag })}
      />
      <span class="small soft" role="status">
        {summary}
      </span>
    </div>
    {#if found.value?.isIncomplete}<p class="note note-top is-warn">
        {t`Some items may be missing: the server is still indexing, or a datasource doesn’t respond.`}
      </p>{/if}
    <Problem error={found.error} retry={found.refresh} />
    {#snippet empty()}
      {#if found.value && !found.error}
        <Empty
          icon="search"
          title={isAsked ? t`Nothing found` : t`What are you looking for?`}
          text={t`Search looks at names, tags and the text of documents.`}
        />
      {:else if found.loading}<Skeleton />{/if}
    {/snippet}
  </Browser>
</Shell>

<style>
  .filters-line {
    padding: 0 18px var(--s2);
  }
  .chip::placeholder {
    color: var(--text);
  }
  .chip {
    field-sizing: content;
    max-inline-size: 200px;
    min-block-size: 28px;
  }
</style>
