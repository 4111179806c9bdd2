<!-- `/bin` shows all recycle bins, and `/bin/<workspace>` leads to the folder that is one. -->
<script lang="ts">
  import { resource } from '../core/resource.svelte';
  import { folderUrl, navigate, route } from '../core/router.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import AllBins from './AllBins.svelte';
  import { RECYCLE_BIN } from './item';
  import { ifMissing, list } from './listing';

  const path = $derived(route.parts.slice(1).join('/'));
  const found = resource(async (signal) => {
    if (!path) return;
    const range = { skip: 0, limit: 1 };
    const listing = await list(path, { range, signal }).catch(ifMissing);
    // A workspace with several roots has a bin in each.
    const target = listing?.root
      ? folderUrl(`${listing.root}/${RECYCLE_BIN}`)
      : listing
        ? '/bin'
        : folderUrl(path);
    if (!signal.aborted) navigate(target, { replace: true });
  });
</script>

<Shell title={t`Recycle bin`}>
  {#if !path}<AllBins />{:else}
    <main class="main">
      {#if found.error}<Problem error={found.error} retry={found.refresh} />{:else}<Skeleton />{/if}
    </main>
  {/if}
</Shell>
