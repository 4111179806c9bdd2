<script lang="ts">
  import { encodePath, get } from '../../core/api';
  import { formatBytes, formatMoment, plural } from '../../core/format';
  import { report } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import { translatedName } from '../../people/names.svelte';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { noteOf, pathInTime, splitTags, tagsOf, type Item } from '../item';
  import Thumbnail from '../list/Thumbnail.svelte';
  import { stat } from '../listing';
  import { setNote } from '../operations';

  let { item }: { item: Item } = $props();

  const full = resource((signal) => stat(pathInTime(item), signal));
  const locks = resource(async (signal) =>
    item.at
      ? undefined
      : get<Schema<'skepLocks'>>(`/a/skep/locks/${encodePath(item.path)}`, { signal }),
  );
  const note = (namespace: string) => noteOf(full.value ?? item, namespace);
  const canEdit = $derived(!item.at && workspaceOf(item.path)?.canEdit);
  let typed = $state('');
  let saving = Promise.resolve();

  /** Changes the tags as they are on the server, one edit after the other. */
  function editTags(edit: (tags: string[]) => string[]) {
    const { path } = item;
    async function save() {
      const current = await stat(path);
      await setNote([current], 'usermeta-tags', [...new Set(edit(tagsOf(current)))].join(','));
      await full.refresh();
    }
    saving = saving.then(() => report(t`The tags weren't saved`, save));
  }

  function addTags(event: Event) {
    event.preventDefault();
    const added = splitTags(typed);
    if (added.length > 0) editTags((tags) => [...tags, ...added]);
    typed = '';
  }
</script>

<Thumbnail {item} />
<Problem error={full.error} retry={full.refresh} />
<dl class="facts">
  {#if !item.isFolder || item.size || full.value?.notes?.['skep:files']}
    <dt>{t`Size`}</dt>
    <dd title={plural(item.size, 'byte')}>{formatBytes(item.size)}</dd>
  {/if}
  <dt>{t`Changed`}</dt>
  <dd>{formatMoment(item.modified)}</dd>
  {#if !item.isFolder}
    <dt>{t`Type`}</dt>
    <dd class="clip">{note('mime')}</dd>
  {:else if full.value?.notes?.['skep:files']}
    <dt>{t`Contains`}</dt>
    <dd>
      {plural(Number(note('skep:files')), 'file')}, {plural(Number(note('skep:folders')), 'folder')}
    </dd>
  {/if}
</dl>
{#each locks.value?.Locks ?? [] as lock (lock)}
  <p class="note">
    <Icon
      name="lock"
    />{t`Locked by ${translatedName(lock.Owner)} since ${formatMoment(Number(lock.TakenAt))}`}
  </p>
{/each}
{#if !item.isFolder && !item.at}
  {#await import('./IndexEnd.svelte') then { default: IndexEnd }}<IndexEnd {item} />
  {:catch error}<Problem {error} />{/await}
{/if}
{#await import('../fields/library') then { ItemFields }}
  {#if full.value}<ItemFields item={full.value} canEdit={!!canEdit} onedited={full.refresh} />{/if}
{:catch error}<Problem {error} />{/await}
<form class="line wrap" onsubmit={addTags} onchange={addTags}>
  {#each tagsOf(full.value ?? item) as tag (tag)}
    <span class="chip">
      <a href="/search?tag={encodeURIComponent(tag)}">{tag}</a>
      {#if canEdit}
        <button
          type="button"
          aria-label={t`Remove tag ${tag}`}
          onclick={() => editTags((tags) => tags.filter((other) => other !== tag))}
        >
          <Icon small name="close" />
        </button>
      {/if}
    </span>
  {/each}
  {#if canEdit}
    <label class="search">
      <Icon small name="tag" /><input
        aria-label={t`Add a tag`}
        placeholder={t`Add a tag`}
        bind:value={typed}
      />
    </label>
  {/if}
</form>
{#if note('skep:blake3')}
  <Fold label={t`Checksum (BLAKE3)`}><p class="mono small anywhere">{note('skep:blake3')}</p></Fold>
{/if}
