<!-- The deleted items of all workspaces and cells that the person can open, newest first. -->
<script lang="ts">
  import { get } from '../core/api';
  import { formatDuration, formatWhen, plural } from '../core/format';
  import { report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { folderUrl } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import { displayNameOf } from '../people/names.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import Browser from './Browser.svelte';
  import { watchFolder } from './changes';
  import { confirmDeletion } from './commands';
  import { isWithin, locationOf, parentOf, shortLocationOf, type Item } from './item';
  import { folded, sorted, type Order } from './order';

  let order = $state<Order>({ by: 'modified', descending: true, isMixed: true });
  let place = $state('');
  let filter = $state('');

  const found = resource((signal) => get<Schema<'skepBins'>>('/a/skep/bins', { signal }));
  const bins = $derived(
    (found.value?.Bins ?? []).filter(({ Path }) => !place || isWithin(Path, place)),
  );
  const partial = $derived(bins.filter(({ IsComplete }) => !IsComplete));
  const all = $derived(sorted(bins.flatMap(itemsOf), { ...order, isMixed: order.by !== 'name' }));
  const items = $derived(filter ? all.filter(matches) : all);
  const keptSeconds = $derived(Math.min(...bins.map(({ KeptSeconds }) => KeptSeconds || Infinity)));

  $effect(() => watchFolder('', () => found.refresh(), 1000));

  function itemsOf({ Path, CanEdit, Items }: Schema<'skepBin'>): Item[] {
    return Items.map((sent) => ({
      id: sent.Uuid,
      path: `${Path}/${sent.Name}`,
      name: sent.Name,
      isFolder: sent.IsFolder,
      size: sent.Size,
      modified: sent.DeletedAt,
      etag: sent.Etag,
      deletion: {
        root: parentOf(Path),
        from: sent.DeletedFrom,
        by: sent.DeletedBy,
        canEdit: CanEdit,
      },
    }));
  }

  const originOf = ({ deletion, path }: Item) => deletion!.from || parentOf(path);
  const personOf = ({ deletion }: Item) => displayNameOf(deletion!.by);

  function matches(item: Item) {
    return folded(`${item.name} ${personOf(item)} ${locationOf(originOf(item))}`).includes(
      folded(filter),
    );
  }
</script>

<Browser label={t`Recycle bin`} {items} column={t`By and from`} isStale={!!found.error} bind:order>
  <div class="place">
    <div class="grow">
      <h1>{t`Recycle bin`}</h1>
      {#if keptSeconds < Infinity}<p class="small soft">
          {t`Items may be deleted permanently after ${formatDuration(keptSeconds)}.`}
        </p>{/if}
    </div>
    <!-- Emptying all bins at once would take colleagues' items by surprise. -->
    {#if place && items.length && bins.every(({ CanEdit }) => CanEdit)}
      <button
        class="btn btn-bad"
        onclick={() => report(t`The items couldn't be deleted`, () => confirmDeletion(items))}
      >
        <Icon name="bin" />{t`Delete all`}
      </button>
    {/if}
  </div>
  <div class="bar">
    <select class="input" aria-label={t`Location`} bind:value={place}>
      <option value="">{t`All places`}</option>
      {#each session.workspaces as { slug, label } (slug)}<option value={slug}>
          {label}
        </option>{/each}
    </select>
    <label class="search">
      <Icon small name="filter" />
      <input
        aria-label={t`Filter by name, person or folder`}
        placeholder={t`Filter ${plural(all.length, 'item')}`}
        bind:value={filter}
      />
    </label>
  </div>
  <Problem error={found.error} retry={() => found.refresh()} />
  {#each partial as { Path } (Path)}
    <p class="note is-warn">
      <span class="grow">{t`Items from ${locationOf(Path)} may be missing here.`}</span>
      <a class="btn btn-s" href={folderUrl(Path)}>{t`Open`}</a>
    </p>
  {/each}
  {#snippet cell(item: Item)}
    <span class="origin clip" title={locationOf(originOf(item))}>
      <span class="when">{formatWhen(item.modified)}</span>
      {#if personOf(item)}<bdi>{personOf(item)}</bdi>{/if}
      <bdi class="faint">{shortLocationOf(originOf(item))}</bdi>
    </span>
  {/snippet}
  {#snippet empty()}
    {#if all.length}<Empty icon="filter" title={t`No item matches`} />
    {:else if found.value && !partial.length}<Empty
        icon="bin"
        title={t`The recycle bin is empty`}
        text={t`Deleted items wait here until you restore them.`}
      />
    {:else if !found.value && !found.error}<Skeleton />{/if}
  {/snippet}
</Browser>

<style>
  select {
    inline-size: min(220px, 45%);
  }
  .note {
    margin: 0 var(--s4) var(--s2);
  }
  .origin > :not(:last-child)::after {
    content: ' ·';
  }
  @media (width >= 640px) {
    .when {
      display: none;
    }
  }
</style>
