<script lang="ts">
  import { encodePath, get } from '../core/api';
  import { formatBytes, plural } from '../core/format';
  import { resource } from '../core/resource.svelte';
  import { folderUrl } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import type { Workspace } from '../core/session.svelte';
  import { kindOf, RECYCLE_BIN } from '../files/item';
  import { FILTERS } from '../files/search-filters';
  import { t } from '../language/language';
  import Usage from '../shell/Usage.svelte';
  import Icon from '../ui/Icon.svelte';
  import Level from '../ui/Level.svelte';
  import Loaded from '../ui/Loaded.svelte';

  let { workspace }: { workspace: Workspace } = $props();

  const KINDS = FILTERS.kind.options;
  const slug = $derived(workspace.slug);
  const usage = resource((signal) =>
    get<Schema<'skepFolderUsage'>>(`/a/skep/usage/${encodePath(slug)}`, { signal }),
  );

  /** Returns one row for each kind that has files, largest first. Each leads to its files. */
  function rowsOf({ Extensions, Recycled }: Schema<'skepFolderUsage'>) {
    const byKind = Map.groupBy(Object.entries(Extensions), ([extension]) => {
      const kind = kindOf({ name: `file.${extension}` });
      return kind in KINDS ? kind : 'file';
    });
    const rows = [...byKind].map(([kind, sums]) => ({
      icon: kind,
      label: KINDS[kind] ?? t`Other files`,
      href: KINDS[kind] && `/search?${new URLSearchParams({ in: slug, kind })}`,
      Files: sums.reduce((sum, [, { Files }]) => sum + Files, 0),
      Bytes: sums.reduce((sum, [, { Bytes }]) => sum + Bytes, 0),
    }));
    const href = folderUrl(`${slug}/${RECYCLE_BIN}`);
    rows.push({ icon: 'bin', label: t`Recycle bin`, href, ...Recycled });
    return rows.filter(({ Files }) => Files > 0).sort((a, b) => b.Bytes - a.Bytes);
  }
</script>

<section class="section form-width">
  <h2>{workspace.label}</h2>
  <Usage {workspace}><span class="small soft">{t`Old versions don’t count.`}</span></Usage>
  <Loaded resource={usage}>
    {#snippet children(found)}
      {const rows = $derived(rowsOf(found))}
      {const total = $derived(rows.reduce((sum, { Bytes }) => sum + Bytes, 0))}
      {#if !found.IsComplete}<p class="note is-warn">
          {t`There are too many items to count them all. These are only the first ones.`}
        </p>{/if}
      <ul class="people" aria-label={t`Storage by kind`}>
        {#each rows as { icon, label, href, Files, Bytes } (icon)}
          <li>
            <Icon name={icon} class="kind-{icon}" />
            <a class={['grow', href && 'row-link']} {href}>
              {label}<span class="detail">{plural(Files, 'file')}</span>
            </a>
            <span class="share" aria-hidden="true">
              <Level thin value={Bytes / total} {label} />
            </span>
            <span class="size">{formatBytes(Bytes)}</span>
          </li>
        {:else}<li class="soft">{t`You haven’t stored any files here yet.`}</li>{/each}
      </ul>
    {/snippet}
  </Loaded>
</section>

<style>
  .share {
    flex: 0 0 35%;
  }
  .size {
    flex: 0 0 5em;
    text-align: end;
  }
</style>
