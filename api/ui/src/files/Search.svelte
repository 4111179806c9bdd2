<script lang="ts">
  import { plural } from '../core/format';
  import { navigate, route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Chip from '../ui/Chip.svelte';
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
  const count = $derived(plural(items.length, 'result'));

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
            {label}
          </option>{/each}
      </select>
      {#each Object.entries(FILTERS) as [name, { label, options }] (name)}
        <select
          class={['chip', route.query.get(name) && 'chip-on']}
          aria-label={label}
          bind:value={() => route.query.get(name) ?? '', (value) => search({ [name]: value })}
        >
          <option value="">
            {label}
          </option>{#each Object.entries(options) as [value, text] (value)}<option {value}>
              {text}
            </option>{/each}
        </select>{/each}
      {#if tag}<Chip icon="tag" label={tag} onremove={() => search({ tag: '' })} />{/if}
      <span class="small soft" role="status">
        {items.length === RESULTS_MAX ? t`The first ${count}` : count}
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
  select {
    field-sizing: content;
    max-inline-size: 200px;
    min-block-size: 28px;
  }
</style>
