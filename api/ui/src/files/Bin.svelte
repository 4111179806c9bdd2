<!-- Leads from `/bin/<workspace>` to the folder that is the workspace's recycle bin. -->
<script lang="ts">
  import { resource } from '../core/resource.svelte';
  import { folderUrl, navigate, route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import { RECYCLE_BIN } from './item';
  import { ifMissing, list } from './listing';

  const first = session.workspaces.find(({ isCell }) => !isCell) ?? session.workspaces[0];
  const path = route.parts.slice(1).join('/') || first?.slug || '';

  const found = resource(async (signal) => {
    const range = { skip: 0, limit: 1 };
    const listing = path ? await list(path, { range, signal }).catch(ifMissing) : undefined;
    // A workspace with several roots has a bin in each, so the person must choose a root first.
    const target = listing?.root ? `${listing.root}/${RECYCLE_BIN}` : path;
    if (!signal.aborted) navigate(folderUrl(target), { replace: true });
  });
</script>

<Shell title={t`Recycle bin`}>
  <main class="main">
    {#if found.error}<Problem error={found.error} retry={found.refresh} />{:else}<Skeleton />{/if}
  </main>
</Shell>
