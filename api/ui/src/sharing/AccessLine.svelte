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

  let { path, workspace, listing }: { path: string; workspace: Workspace; listing?: Listing } =
    $props();

  // A list of several roots is no folder, and so has no shares.
  const id = $derived(listing?.root ? listing.folder.id : '');
  const found = liveResource(async (signal) =>
    id ? await accessTo([{ id, path }], signal) : undefined,
  );
  const isPublic = $derived(
    found.value && (hasOpenLink(found.value) || found.value.isInPublicBucket),
  );
</script>

<p class={['audience line small', isPublic ? 'is-public' : 'soft']}>
  <Icon small name={isPublic ? 'globe' : 'eye'} />
  <span class="clip">{found.value ? describeAccess(found.value) : audienceOf(workspace)}</span>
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
</style>
