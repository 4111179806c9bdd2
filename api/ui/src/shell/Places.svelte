<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { toggled } from '../core/forms';
  import { live } from '../core/live.svelte';
  import { connection } from '../core/nodes.svelte';
  import { openDialog } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { iconOfWorkspace } from '../files/item';
  import { t } from '../language/language';
  import ShareDialog from '../sharing/ShareDialog.svelte';
  import { isLink, listShares } from '../sharing/shares';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import CellBadge from './CellBadge.svelte';
  import FolderTree from './FolderTree.svelte';
  import Usage from './Usage.svelte';

  const CELLS_MAX = 200;

  const hasCells = $derived(session.workspaces.some(({ isCell }) => isCell));
  const members = liveResource(async (signal) => {
    if (!hasCells) return;
    const { shares } = await listShares({ ShareType: 'CELLS', Limit: CELLS_MAX }, signal);
    return new Map(shares.map((cell) => [cell.Uuid, isLink(cell) ? 0 : (cell.People ?? 0)]));
  });
  const isOpen = (section: string) => !preferences.closedSections.includes(section);
</script>

{#snippet heading(section: string, label: string)}
  <button
    class="linkish line"
    aria-expanded={isOpen(section)}
    onclick={() => (preferences.closedSections = toggled(preferences.closedSections, section))}
  >
    {label}{#if !isOpen(section)}<Icon small name="right" />{/if}
  </button>
{/snippet}

{#snippet trees(isCell: boolean)}
  <ul>
    {#each session.workspaces.filter((one) => one.isCell === isCell) as workspace (workspace.id)}
      <FolderTree path={workspace.slug} label={workspace.label} icon={iconOfWorkspace(workspace)}>
        {#if isCell}<CellBadge
            cell={workspace.id}
            members={members.value?.get(workspace.id)}
          />{/if}
      </FolderTree>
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

{#if session.workspaces.some(({ isCell }) => !isCell)}<section>
    <h2>{@render heading('workspaces', t`Workspaces`)}</h2>
    {#if isOpen('workspaces')}{@render trees(false)}{/if}
  </section>{/if}
<section>
  <h2>
    {@render heading('cells', t`Cells`)}
    {#if session.user.mayCreateCells}<IconButton
        small
        icon="plus"
        label={t`New cell`}
        onclick={() => openDialog(ShareDialog, { items: [] })}
      />{/if}
  </h2>
  {#if isOpen('cells')}
    {#if hasCells}{@render trees(true)}{:else}<p class="tiny faint">
        {t`What people share with you appears here.`}
      </p>{/if}
    <ul>{@render place('/cells', 'cell', t`All cells`)}</ul>
  {/if}
</section>
<ul>
  {@render place('/favourites', 'star', t`Favourites`)}
  {@render place('/recent', 'clock', t`Recent`)}
  {@render place('/activity', 'activity', t`Activity`)}
  {@render place('/links', 'link', t`My shares`)}
  {@render place('/contacts', 'contacts', t`Contacts`)}
  {@render place('/bin', 'bin', t`Recycle bin`)}
  {#if session.hasConsole}{@render place('/admin/overview', 'cluster', t`Administration`)}{/if}
</ul>
<div class="quota">
  {#if connection.origin !== location.origin}
    <span>{t`Continuing through ${new URL(connection.origin).host}`}</span>
  {/if}
  <Usage workspace={session.workspaces.find(({ isPersonal }) => isPersonal)}>
    <span class={['live', !live.connected && 'live-lost']}>
      {live.connected ? t`Live` : t`Connecting`}
    </span>
  </Usage>
</div>

<style>
  h2 button {
    flex: 1;
    min-block-size: 24px;
  }
  p {
    padding: var(--s1) var(--s2);
  }
</style>
