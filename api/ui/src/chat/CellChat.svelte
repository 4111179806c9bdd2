<script lang="ts">
  import { get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import type { Workspace } from '../core/session.svelte';
  import { t } from '../language/language';
  import type { Cell } from '../sharing/shares';
  import Conversation from './Conversation.svelte';

  let { workspace }: { workspace: Workspace } = $props();

  const id = $derived(workspace.id);
  const card = liveResource((signal) => get<Cell>(`/a/share/cell/${id}`, { signal }));
</script>

{#if card.value?.Chat === false}<p class="scroll soft">{t`The chat of this cell is turned off.`}</p>
{:else}{#key id}<Conversation
      type="WORKSPACE"
      {id}
      prompt={t`Message ${workspace.label}`}
      empty={t`Say hello. Write @ and a username to notify somebody.`}
    />{/key}{/if}
