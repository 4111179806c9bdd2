<!-- Says who reaches a folder. It keeps to one line, so that a late answer moves no row below. -->
<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { openDialog } from '../core/overlays.svelte';
  import type { Workspace } from '../core/session.svelte';
  import type { Listing } from '../files/listing';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { accessTo, audienceOf, describeAccess, hasOpenLink } from './access';
  import AccessDialog from './AccessDialog.svelte';
  import { announced } from './publishing';

  let { path, workspace, listing }: { path: string; workspace: Workspace; listing?: Listing } =
    $props();

  // A list of several roots is no folder, and so has no shares.
  const id = $derived(listing?.root && listing.folder.path === path ? listing.folder.id : '');
  const found = liveResource(async (signal) =>
    id ? { id, ...(await accessTo([{ id, path }], signal)) } : undefined,
  );
  const access = $derived(found.value?.id === id ? found.value : undefined);
  const isPublic = $derived(access && (hasOpenLink(access) || access.isInPublicBucket));

  $effect(() => {
    if (!isPublic) return;
    const line = { path };
    announced.add(line);
    return () => announced.delete(line);
  });
</script>

<p class={['audience line small', isPublic ? 'is-public' : 'soft']}>
  <Icon small name={isPublic ? 'globe' : 'eye'} />
  <span class="clip">{access ? describeAccess(access) : audienceOf(workspace)}</span>
  <IconButton
    small
    icon="info"
    label={t`Who has access`}
    disabled={!id}
    onclick={() => openDialog(AccessDialog, { item: listing!.folder })}
  />
</p>

<style>
  .audience {
    flex: none;
    padding-inline: var(--s4);
  }
  .is-public {
    background: var(--warn-soft);
  }
  /* A dialog has no rows below it, and needs the whole text. */
  :global(dialog) .audience {
    padding: var(--s2) var(--s3);
    border-radius: var(--radius-2);
  }
  :global(dialog) .clip {
    flex: 1;
    white-space: normal;
  }
</style>
