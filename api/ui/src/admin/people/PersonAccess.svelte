<!-- A person's rights in each workspace, from the server's own decision function. -->
<script lang="ts">
  import { query } from '../../core/api';
  import { formatList } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { ifMissing } from '../../files/listing';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';

  let { login }: { login: string } = $props();

  const PAGE_SIZE = 10;
  const VERBS: Record<string, string> = {
    read: t`view`,
    download: t`download`,
    add: t`add`,
    change: t`edit`,
    remove: t`delete`,
  };
  let offset = $state(0);

  const access = resource(async (signal) => {
    const [from, UserLogin] = [offset, login];
    const roots = await listRoots(signal);
    const rows = [];
    for (const { label, path } of roots.slice(from, from + PAGE_SIZE)) {
      // A personal folder is created on first use.
      const answer = await query<Schema<'skepRights'>>(
        '/a/skep/rights',
        { Path: path, UserLogin },
        { signal },
      ).catch(ifMissing);
      rows.push({ label, path, verbs: answer?.Rights.map((right) => VERBS[right]) });
    }
    return { rows, total: roots.length };
  });

  /** The roots of one workspace can have different rights, so each gets a row. */
  async function listRoots(signal: AbortSignal) {
    const found = await query<Schema<'restWorkspaceCollection'>>('/a/workspace', {}, { signal });
    return found.Workspaces.filter(({ Scope }) => Scope === 'ADMIN').flatMap(
      ({ Label, Slug, RootNames }) =>
        RootNames.length > 1
          ? RootNames.map((name) => ({ label: `${Label} › ${name}`, path: `${Slug}/${name}` }))
          : { label: Label, path: Slug },
    );
  }
</script>

<p class="small soft">{t`The result of all their groups, roles and rules, without cells.`}</p>
<Loaded resource={access}>
  {#snippet children({ rows, total })}
    <ul class="people" aria-label={t`Access`}>
      {#each rows as { label, path, verbs } (path)}
        <li>
          <span class="grow">
            <bdi>{label}</bdi>
            <span class="detail">
              {verbs ? formatList(verbs) || t`No access` : t`Its folder doesn’t exist yet`}
            </span>
          </span>
          {#if verbs}<a
              class="btn btn-s btn-quiet"
              href="/admin/policies?{new URLSearchParams({ user: login, path })}"
            >
              {t`Why?`}
            </a>{/if}
        </li>
      {/each}
    </ul>
    <Pager bind:offset size={PAGE_SIZE} {total} />
  {/snippet}
</Loaded>
