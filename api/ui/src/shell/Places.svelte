<script lang="ts">
  import { live } from '../core/live.svelte';
  import { connection } from '../core/nodes.svelte';
  import { openDialog } from '../core/overlays.svelte';
  import { folderUrl, route } from '../core/router.svelte';
  import { session, workspaceOf } from '../core/session.svelte';
  import { iconOfWorkspace, RECYCLE_BIN } from '../files/item';
  import { shown } from '../files/folder.svelte';
  import ShareDialog from '../sharing/ShareDialog.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import FolderTree from './FolderTree.svelte';
  import Usage from './Usage.svelte';

  const root = $derived(workspaceOf(shown.root) ? shown.root : session.workspaces[0]?.slug);
</script>

{#snippet trees(isCell: boolean)}
  <ul>
    {#each session.workspaces.filter((one) => one.isCell === isCell) as workspace (workspace.id)}
      <FolderTree path={workspace.slug} label={workspace.label} icon={iconOfWorkspace(workspace)} />
    {/each}
  </ul>
{/snippet}

{#snippet place(href: string, icon: string, label: string)}
  <li>
    <a class="nav" {href} aria-current={route.path === href ? 'page' : undefined}>
      <Icon name={icon} />{label}
    </a>
  </li>
{/snippet}

<section>
  <h2>Workspaces</h2>
  {@render trees(false)}
</section>
<section>
  <h2>
    Cells <IconButton
      small
      icon="plus"
      label="New cell"
      onclick={() => openDialog(ShareDialog, { items: [] })}
    />
  </h2>
  {@render trees(true)}
</section>
<ul>
  {@render place('/favourites', 'star', 'Favourites')}
  {@render place('/activity', 'activity', 'Activity')}
  {@render place('/links', 'link', 'Public links')}
  {@render place('/contacts', 'contacts', 'Contacts')}
  {#if root}{@render place(folderUrl(`${root}/${RECYCLE_BIN}`), 'bin', 'Recycle bin')}{/if}
  {#if session.user.admin}{@render place('/admin/overview', 'cluster', 'Administration')}{/if}
</ul>
<div class="quota">
  {#if connection.origin !== location.origin}
    <span>Continuing through {new URL(connection.origin).host}</span>
  {/if}
  <Usage workspace={workspaceOf(root ?? '')}>
    <span class={['live', !live.connected && 'live-lost']}>
      {live.connected ? 'Live' : 'Connecting'}
    </span>
  </Usage>
</div>
