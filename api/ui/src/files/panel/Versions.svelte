<script lang="ts">
  import { query } from '../../core/api';
  import { formatBytes, formatDate, formatMoment, plural } from '../../core/format';
  import { openDialog, report } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import { displayNameOf } from '../../people/names.svelte';
  import Avatar from '../../ui/Avatar.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { chooseNewVersion } from '../../upload/new-version';
  import { download } from '../content';
  import type { Item } from '../item';
  import { restoreVersion } from '../operations';
  import Preview from '../preview/Preview.svelte';

  let { item }: { item: Item } = $props();

  const PAGE = 50;
  let limit = $state(PAGE);
  let chosen = $state<string>();
  const versions = resource((signal) =>
    query<Schema<'restNodeVersions'>>(`/n/node/${item.id}/versions`, { Limit: limit }, { signal }),
  );
  let isRestoring = false;

  const compare = (old: Item) =>
    report(t`That didn't work`, async () =>
      openDialog((await import('../preview/Compare.svelte')).default, { old, current: item }),
    );

  /** Restores once, however often the button is pressed meanwhile. */
  async function restore(old: Item, { detail: clicks }: MouseEvent) {
    if (isRestoring || clicks > 1) return;
    isRestoring = true;
    await report(t`The version wasn't restored`, () => restoreVersion(old));
    isRestoring = false;
  }
</script>

{#if workspaceOf(item.path)?.canEdit && !item.at}
  <div class="new">
    <button class="btn btn-s" onclick={() => chooseNewVersion(item)}>
      <Icon name="upload" small />{t`Upload a new version`}
    </button>
  </div>
{/if}
<Loaded resource={versions}>
  {#snippet children({ Versions })}
    <ol class="times">
      {#each Versions as version, index (version.VersionId)}
        {const old = $derived({
          ...item,
          version: version.VersionId,
          size: Number(version.Size),
          modified: Number(version.CreatedAt),
        })}
        {const isOpen = $derived(chosen ? chosen === old.version : index === 1)}
        {const removed = $derived(Number(version.Number) - Number(Versions[index + 1]?.Number) - 1)}
        <li class={{ 'is-now': version.IsHead, 'is-open': isOpen }}>
          {#if version.IsHead}
            <b class="strong">{t`Current version`}</b>
          {:else}
            <button
              class="linkish strong"
              aria-expanded={isOpen}
              onclick={() => (chosen = old.version)}
            >
              {t`Version ${version.Number}`}
            </button>
          {/if}
          <div class="meta">
            <Avatar name={displayNameOf(version.OwnerName)} />
            {displayNameOf(version.OwnerName)} · {formatMoment(old.modified)} · {formatBytes(
              old.size,
            ).replace(' ', '\u00a0')}
          </div>
          {#if version.Description}<p class="verdict">
              {version.Description.replace(/^Sent by (.*)/, (_, name) => t`Sent by ${name}`)}
            </p>{/if}
          {#if version.RemovedAt && !version.IsHead}<p class="verdict">
              {Number(version.RemovedAt)
                ? t`Kept until about ${formatDate(Number(version.RemovedAt))}`
                : t`Kept by the versioning policy`}
            </p>{/if}
          {#if isOpen}
            <div class="do">
              <button class="btn btn-s" onclick={() => compare(old)}>
                {t`Compare`}
              </button>
              {#if workspaceOf(item.path)?.canEdit}
                <button class="btn btn-s" onclick={(event) => restore(old, event)}>
                  {t`Restore`}
                </button>
              {/if}
              <IconButton
                small
                icon="eye"
                label={t`Preview this version`}
                onclick={() => openDialog(Preview, { item: old })}
              />
              <IconButton
                small
                icon="download"
                label={t`Download this version`}
                onclick={() => report(t`The download didn't start`, () => download([old]))}
              />
            </div>
          {/if}
        </li>
        {#if removed > 0}<li class="is-gap">{t`${plural(removed, 'version')} removed`}</li>{/if}
      {/each}
    </ol>
    {#if Versions.length === limit}<button class="btn" onclick={() => (limit += PAGE)}>
        {t`Show older versions`}
      </button>{/if}
  {/snippet}
</Loaded>

<style>
  .new {
    margin-block-end: var(--s3);
  }
  [aria-expanded='false']::after {
    content: '';
    position: absolute;
    inset: 0;
  }
  [aria-expanded='false']:hover {
    text-decoration: underline;
  }
</style>
