<script lang="ts">
  import { get, messageOf } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { openMenu } from '../core/overlays.svelte';
  import type { Workspace } from '../core/session.svelte';
  import { t } from '../language/language';
  import { isPerson } from '../people/contacts';
  import Avatar from '../ui/Avatar.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { commandsOf, openShare } from './commands';
  import { membersOf, summaryOf, type Cell } from './shares';

  const FACES_MAX = 5;
  let { workspace }: { workspace: Workspace } = $props();

  const id = $derived(workspace.id);
  const card = liveResource((signal) => get<Cell>(`/a/share/cell/${id}`, { signal }));
  const cell = $derived(card.value?.Uuid === id ? card.value : undefined);
  const canInvite = $derived(cell?.CanInvite ?? cell?.CanManage);
</script>

<header class="place">
  <Avatar name={workspace.label} kind="cell" size="l" />
  <div class="grow">
    <h1 class="clip">{workspace.label}</h1>
    <p class="small soft clip">
      {cell ? summaryOf(cell) : card.error ? messageOf(card.error) : '…'}
    </p>
  </div>
  {#if cell}
    <span class="faces">
      {#each membersOf(cell).slice(0, FACES_MAX) as member (member.Uuid)}<Avatar
          name={member.Label}
          size="m"
          kind={isPerson(member) ? undefined : 'team'}
        />{/each}
    </span>
    <button class="btn" onclick={() => openShare(cell)}>
      <Icon name={canInvite ? 'person-add' : 'people'} />{canInvite ? t`Invite` : t`Members`}
    </button>
    <IconButton
      icon="more"
      label={t`Actions for this cell`}
      aria-haspopup="menu"
      onclick={(event) => openMenu(event, cell.Label, [commandsOf(cell)])}
    />
  {/if}
</header>
