<!-- Leads from `/item/<id>` to the place where the reader has that item. -->
<script lang="ts">
  import { get, hasCode } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import { folderUrl, itemUrl, navigate, route } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import { stat } from './listing';

  const id = route.parts[1] ?? '';
  const found = resource(async (signal) => {
    const { Path } = await get<Schema<'ItemPath'>>(`/a/skep/path/${encodeURIComponent(id)}`, {
      signal,
    });
    const { isFolder } = await stat(Path, signal);
    navigate(isFolder ? folderUrl(Path) : itemUrl(Path), { replace: true });
  });
</script>

<Shell title={t`Files`}>
  <main class="main">
    {#if hasCode(found.error, 'not-found', 'bad-request')}
      <Empty
        icon="lock"
        title={t`You can’t open this item`}
        text={t`It isn’t shared with you, or it was deleted. Ask the person who sent the link.`}
      />
    {:else if found.error}<Problem error={found.error} retry={() => found.refresh()} />
    {:else}<Skeleton />{/if}
  </main>
</Shell>
