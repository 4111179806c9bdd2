<script lang="ts">
  import type { Workspace } from '../core/session.svelte';
  import type { Change } from '../files/time/history.svelte';
  import { t } from '../language/language';
  import { attach } from './attachments';
  import Conversation from './Conversation.svelte';

  interface Props {
    workspace: Workspace;
    changes: Change[];
    /** The folder that receives attachments, if the person may add files. */
    folder?: string;
  }
  let { workspace, changes, folder }: Props = $props();

  const id = $derived(workspace.id);
</script>

{#if workspace.hasChat}
  {#key id}
    <Conversation
      type="WORKSPACE"
      {id}
      {changes}
      prompt={t`Message ${workspace.label}`}
      empty={t`Say hello. Write @ and a username to notify somebody.`}
      onattach={folder ? (files) => attach(files, { cell: id, folder }) : undefined}
    />
  {/key}
{:else}
  <p class="scroll soft">{t`The chat of this cell is turned off.`}</p>
{/if}
