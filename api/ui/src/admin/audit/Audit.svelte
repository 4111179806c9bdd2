<script lang="ts">
  import { untrack } from 'svelte';
  import { formatDay, formatExactTime, formatMoment } from '../../core/format';
  import { dayOf, endOfDay, nowSeconds, startOfDay } from '../../core/forms';
  import { openDialog, report } from '../../core/overlays.svelte';
  import { navigate, route } from '../../core/router.svelte';
  import ChooseDialog from '../../files/dialogs/ChooseDialog.svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Chip from '../../ui/Chip.svelte';
  import Empty from '../../ui/Empty.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Problem from '../../ui/Problem.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';
  import { actionOf } from './actions';
  import EventPanel from './EventPanel.svelte';
  import ExportDialog from './ExportDialog.svelte';
  import { CHOICES, filterOf, filtersIn, paramsOf, type Filters } from './filters';
  import Histogram from './Histogram.svelte';
  import { AuditSearch, FIELDS, type AuditEvent } from './search.svelte';
  import { changesOf, itemOf, personOf } from './wording';

  const DAY_SECONDS = 86_400;
  const dayAgo = nowSeconds() - DAY_SECONDS;
  const secondsIn = (name: string, otherwise: number) =>
    /^\d{1,11}$/.test(route.query.get(name) ?? '') ? Number(route.query.get(name)) : otherwise;

  let filters = $state(filtersIn(route.query));
  let period = $state({ since: secondsIn('since', dayAgo), until: secondsIn('until', 0) });
  let onlyRefused = $state(route.query.has('refused'));
  let field = $state<keyof Filters>('Msg');
  let typed = $state('');
  let picked = $state('');
  let chosen = $state.raw<AuditEvent>();

  const terms = $derived(
    [...Object.values(filters).map(({ terms }) => terms), onlyRefused ? '-Outcome:done' : ''].join(
      ' ',
    ),
  );
  const text = $derived(
    `+Ts:>=${period.since || 1} ${period.until ? `+Ts:<${period.until}` : ''} ${terms}`.trim(),
  );
  const search = $derived(new AuditSearch(text));
  const days = $derived(Math.round((nowSeconds() - period.since) / DAY_SECONDS));
  $effect(() => search.follow());
  $effect(() => {
    const params = paramsOf(filters);
    if (period.since !== dayAgo) params.set('since', String(period.since));
    if (period.until) params.set('until', String(period.until));
    if (onlyRefused) params.set('refused', '1');
    untrack(() => navigate(`${route.path}?${params}`.replace(/\?$/, ''), { replace: true }));
  });

  async function filterBy(key: keyof Filters, text: string) {
    const filter = await filterOf(key, text, search.events);
    filters[key] = filter;
  }

  const chooseItem = () =>
    openDialog(ChooseDialog, { withFiles: true, onchoose: (path) => filterBy('NodePath', path) });

  function addFilter(event: SubmitEvent) {
    event.preventDefault();
    const value = CHOICES[field] ? picked : typed.trim();
    if (value) void report(t`That didn't work`, () => filterBy(field, value));
    typed = picked = '';
  }
</script>

<main class="main">
  <header class="place">
    <h1 class="grow">{t`Audit log`}</h1>
    {#if !period.until}<span class={['live', { 'live-lost': search.error }]}>{t`Live`}</span>{/if}
    <button class="btn" onclick={() => openDialog(ExportDialog, { text })}>
      <Icon name="download" />{t`Export`}
    </button>
  </header>
  <form class="filters" onsubmit={addFilter}>
    <select
      class="input"
      aria-label={t`Filter by`}
      bind:value={field}
      onchange={() => (picked = '')}
    >
      {#each Object.entries(FIELDS) as [value, label]}<option {value}>{label}</option>{/each}
    </select>
    {#if CHOICES[field]}<select
        class="input grow"
        required
        aria-label={FIELDS[field]}
        bind:value={picked}
      >
        <option value="" disabled>
          {field === 'Action' ? t`Choose an action` : t`Choose a protocol`}
        </option>
        {#each Object.entries(CHOICES[field] ?? {}) as [value, label]}<option {value}>
            {label}
          </option>{/each}
      </select>{:else}<input
        class="input grow"
        required
        aria-label={t`Filter`}
        placeholder={t`Filter events`}
        bind:value={typed}
      />{/if}
    {#if field === 'NodePath'}<button class="btn" type="button" onclick={chooseItem}>
        {t`Browse…`}
      </button>{/if}
    <button class="btn">{t`Add filter`}</button>
  </form>
  <div class="filters small">
    <input
      class="input"
      type="date"
      aria-label={t`From`}
      value={dayOf(period.since)}
      onchange={({ currentTarget }) =>
        (period.since = Math.max(0, startOfDay(currentTarget.value)))}
    />
    {t`to`}
    <input
      class="input"
      type="date"
      aria-label={t`Until`}
      value={dayOf(period.until && period.until - 1)}
      onchange={({ currentTarget: { value } }) =>
        (period.until = value ? Math.max(0, endOfDay(value) + 1) : 0)}
    />
    <Checkbox label={t`Only refused`} bind:checked={onlyRefused} />
    {#if period.until}<Chip
        label={t`${formatMoment(period.since)} to ${formatMoment(period.until)}`}
        onremove={() => (period = { since: dayAgo, until: 0 })}
      />{/if}
    {#each Object.keys(filters) as (keyof Filters)[] as key (key)}<Chip
        label="{FIELDS[key]}: {filters[key]?.label}"
        onremove={() => delete filters[key]}
      />{/each}
  </div>
  <Histogram
    {terms}
    unit={days <= 1 ? 'H' : days <= 30 ? 'D' : 'M'}
    {...period}
    onselect={(since, until) => (period = { since, until })}
  />
  <Problem error={search.error} />
  <div class="scroll">
    {#if search.events?.length}
      <table class="log" aria-label={t`Events`}>
        <thead>
          <tr>
            <th class="log-time">{t`Time`}</th><th class="log-person">{t`Person`}</th><th
              class="log-action"
            >
              {t`Action`}
            </th><th>{t`Item`}</th><th class="log-address">{t`From`}</th>
          </tr>
        </thead>
        <tbody>
          {#each search.events as event (event.Id)}
            <tr aria-current={event.Id === chosen?.Id} onclick={() => (chosen = event)}>
              <td>
                <button class="linkish">
                  <span class="soft only-wide">{formatDay(event.Ts)}</span>
                  {formatExactTime(event.Ts)}
                </button>
              </td>
              <td title={`${personOf(event)} (${event.UserName})`}>{personOf(event) || '–'}</td>
              <td>
                {#if event.Outcome === 'done'}{actionOf(event)}{:else}<b class="is-bad strong">
                    {event.Rule ? t`Blocked` : t`Refused`}:
                  </b>
                  {actionOf(event)}{/if}
              </td>
              <td title={itemOf(event)}>
                <bdi>{itemOf(event)}</bdi> <bdi class="soft">{changesOf(event)}</bdi>
              </td><td class="log-address soft">
                {event.RemoteAddress}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {:else if search.events}<Empty
        icon="audit"
        title={search.older ? t`No match so far` : t`No event matches`}
        text={t`Remove a filter or choose an earlier date.`}
      />
    {:else if !search.error}<Skeleton />{/if}
    {#if search.isFull}<p class="note">
        {t`Only the newest events are shown. Add a filter, or export all of them.`}
      </p>
    {:else if search.older}<div class="page">
        <button class="btn" onclick={() => search.loadOlder()}>{t`Search older events`}</button>
      </div>{/if}
  </div>
</main>
{#if chosen}<EventPanel
    event={chosen}
    onfilter={(related) => (filters = related)}
    onclose={() => (chosen = undefined)}
  />{/if}
