<script lang="ts">
  import { formatDate, formatExactTime, formatNumber, plural } from '../core/format';
  import { debounced, nowSeconds } from '../core/forms';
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
  import AuthorFilter from './AuthorFilter.svelte';
  import Browser from './Browser.svelte';
  import DateRange from './DateRange.svelte';
  import { labelOf } from './item';
  import { liveSearch, RESULTS_MAX } from './live-search.svelte';
  import MissingResults from './MissingResults.svelte';
  import { sorted, type Order } from './order';
  import { ANY_DATES, FILTERS } from './search-filters';
  import { SECOND, stampOf } from './time/history.svelte';

  const TAGS_SHOWN = 6;

  const text = $derived(route.query.get('q') ?? '');
  const place = $derived(route.query.get('in') ?? '');
  /** The folder in which the search was begun. */
  const origin = $derived(route.query.get('from') ?? '');
  let order = $state<Order>();

  const at = $derived(route.query.get('at') ?? '');
  const seconds = $derived(Math.floor(stampOf(at) / SECOND));
  // Tags and authors can be searched only in the present.
  const tag = $derived((!at && route.query.get('tag')) || '');
  const author = $derived((!at && route.query.get('by')) || '');
  const filters = $derived(
    [...route.query].filter(
      ([name, value]) => value && value !== ANY_DATES && Object.hasOwn(FILTERS, name),
    ),
  );
  const fields = $derived(
    [...route.query].filter(([name, value]) => !at && value && name.startsWith('usermeta-')),
  );
  const [firstDay, lastDay] = $derived((route.query.get('days') ?? '').split(ANY_DATES));
  const isAsked = $derived(text.trim() || tag || author || filters.length || fields.length);
  const found = liveSearch(
    () =>
      isAsked
        ? Object.assign(
            { FreeString: text, Tags: tag, Author: author, PathPrefix: place ? [place] : [] },
            ...filters.map(([name, value]) =>
              FILTERS[name].conditions(value, seconds || nowSeconds()),
            ),
          )
        : undefined,
    () => at,
    () => fields,
  );
  // Counts and passages read much more, so they follow the search instead of delaying it.
  const counted = resource(async (signal) => {
    const request = found.value?.request;
    if (!request) return;
    const wanted = { ...request, Size: RESULTS_MAX, WithCounts: true, WithPassages: true };
    return debounced<Schema<'restSearchResults'>>('/a/search/nodes', wanted, signal);
  });
  const counts = $derived(counted.error ? undefined : counted.value?.Counts);
  const items = $derived.by(() => {
    const { Results = [], Passages } = (!counted.error && counted.value) || {};
    const passages = new Map(Results.map(({ Path }, index) => [Path, Passages?.[index]]));
    return (found.value?.items ?? []).map((item) => ({
      ...item,
      passage: passages.get(item.path),
    }));
  });
  const offeredTags = $derived(counts && !tag ? counts.Tags.slice(0, TAGS_SHOWN) : []);
  const atLeast = (count = 0) => `${formatNumber(count)}${counts?.HasMore ? '+' : ''}`;
  const summary = $derived.by(() => {
    const shown = plural(items.length, 'result');
    if (items.length < RESULTS_MAX || fields.length) return shown;
    return counts ? t`The first ${shown} of ${atLeast(counts.All)}` : t`The first ${shown}`;
  });

  /** Adds the count to an option. Once its filter is set, the results say nothing about the others. */
  const withCount = (filter: string, label: string, count?: number) =>
    counts && !route.query.get(filter) ? `${label} (${atLeast(count)})` : label;

  $effect(() => {
    if (at) document.documentElement.dataset.when = 'past';
    return () => delete document.documentElement.dataset.when;
  });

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
    {#if at}
      <div class="past">
        <Icon name="travel" />
        <h1 class="grow">
          {formatDate(seconds)}, {formatExactTime(seconds)}
          <span class="nobreak">{t`Names only`}</span>
        </h1>
        <button class="btn" onclick={() => search({ at: '' })}>{t`Back to now`}</button>
      </div>
    {:else}<h1 class="unseen">{t`Search`}</h1>{/if}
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
        {#if place.includes('/')}<option value={place}>{labelOf(place)}</option>{/if}
        {#each session.workspaces as { slug, label } (slug)}<option value={slug}>
            {withCount('in', label, counts?.Workspaces[slug])}
          </option>{/each}
      </select>
      {#if origin && origin !== place}<button class="chip" onclick={() => search({ in: origin })}>
          <Icon small name="folder" /><span class="clip">{t`Only in ${labelOf(origin)}`}</span>
        </button>{/if}
      {#each Object.entries(FILTERS) as [name, { label, options, count }] (name)}
        {const chosen = $derived(route.query.get(name) ?? '')}
        {const isRange = $derived(name === 'days' && chosen.includes(ANY_DATES))}
        <select
          class={['chip', chosen && 'chip-on']}
          aria-label={label}
          bind:value={() => (isRange ? ANY_DATES : chosen), (value) => search({ [name]: value })}
        >
          <option value="">
            {label}
          </option>{#each Object.entries(options) as [value, text] (value)}<option {value}>
              {value === ANY_DATES
                ? text
                : withCount(name, text, counts ? count(value, counts) : 0)}
            </option>{/each}
        </select>
        {#if isRange}<DateRange range={chosen} onchange={(days) => search({ days })} />{/if}
      {/each}
      {#if !at}
        <AuthorFilter
          login={author}
          authors={counts?.Authors}
          formatCount={atLeast}
          onchoose={(by) => search({ by })}
        />
        <input
          class={['chip', tag && 'chip-on']}
          aria-label={t`Tag`}
          placeholder={t`Tag`}
          size="8"
          bind:value={() => tag, (tag) => search({ tag })}
        />
        {#each offeredTags as { Value, Count } (Value)}
          <button class="chip" onclick={() => search({ tag: Value })}>
            <Icon small name="tag" /><bdi class="clip">{Value}</bdi> ({atLeast(Count)})
          </button>
        {/each}
        {#await import('./fields/library') then { FieldFilters }}
          <FieldFilters onchange={search} />
        {:catch error}<Problem {error} />{/await}
      {/if}
      <span class="small soft" role="status">
        {summary}
      </span>
    </div>
    <MissingResults answer={found.value?.answer} />
    {#each found.value?.gaps ?? [] as gap}<p class="note note-top is-warn" role="status">
        {gap}
      </p>{/each}
    <Problem error={found.error} retry={found.refresh} />
    {#snippet empty()}
      {#if found.value && !found.error}
        <Empty
          icon="search"
          title={isAsked ? t`Nothing found` : t`What are you looking for?`}
          text={lastDay && firstDay > lastDay
            ? t`The first day is after the last day. Change one of them.`
            : at
              ? t`In the past, search looks only at names.`
              : t`Search looks at names, tags and the text of documents. Put a phrase in quotation marks.`}
        />
      {:else if found.loading}<Skeleton />{/if}
    {/snippet}
  </Browser>
</Shell>

<style>
  /* The rows have room for a passage from the start, so none moves when the passages arrive. */
  :global(.main):has(.filters-line) {
    --row: 56px;
    @media (width < 640px) {
      --row: 76px;
    }
  }
  .filters-line {
    padding: 0 18px var(--s2);
  }
  button.chip {
    cursor: pointer;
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
