<script lang="ts">
  import { folderUrl, navigate, route } from '../core/router.svelte';
  import { session, workspaceOf } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Folder from './Folder.svelte';
  import { labelOf, trailOf } from './item';

  const path = $derived(route.parts.slice(1).join('/'));
  const at = $derived(route.query.get('at') ?? '');
  const workspace = $derived(workspaceOf(path));
  const crumbs = $derived(
    trailOf(path).map((folder) => ({
      label: labelOf(folder) || t`Files`,
      href: folderUrl(folder, at),
      folder,
    })),
  );

  $effect(() => {
    const first =
      session.workspaces.find(({ isPersonal }) => isPersonal) ??
      session.workspaces.find(({ isCell }) => !isCell) ??
      session.workspaces[0];
    if (route.parts[0] === 'f' && !path && first)
      navigate(folderUrl(first.slug), { replace: true });
  });

  $effect(() => {
    if (at) document.documentElement.dataset.when = 'past';
    return () => delete document.documentElement.dataset.when;
  });
</script>

<Shell title={labelOf(path) || t`Files`} {crumbs}>
  {#if workspace}
    {#key path}<Folder {path} {at} {workspace} />{/key}
  {:else}
    <main class="main">
      <Empty
        icon="lock"
        title={path ? t`You don't have access to this place` : t`Nothing is shared with you yet`}
        text={path
          ? t`Ask its owner or an administrator to give you access.`
          : t`What people share with you appears here.`}
      />
    </main>
  {/if}
</Shell>
