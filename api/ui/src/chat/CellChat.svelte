<script lang="ts">
  import { encodePath, get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import type { Workspace } from '../core/session.svelte';
  import { watchFolder } from '../files/changes';
  import { t } from '../language/language';
  import { attach } from './attachments';
  import Conversation from './Conversation.svelte';

  interface Props {
    workspace: Workspace;
    /** The folder that receives attachments, if the person may add files. */
    folder?: string;
  }
  let { workspace, folder }: Props = $props();

  const { id, slug, hasChat } = $derived(workspace);
  // These only add lines between the messages, so the chat works without them.
  const recent = resource(async (signal) =>
    hasChat
      ? get<Schema<'skepRecentChanges'>>(`/a/skep/recent/${encodePath(slug)}`, { signal })
      : undefined,
  );
  const card = liveResource(async (signal) =>
    hasChat ? get<Schema<'restCell'>>(`/a/share/cell/${id}`, { signal }) : undefined,
  );

  $effect(() => watchFolder(slug, recent.refresh, 2000));
</script>

{#if hasChat}
  {#key id}
    <Conversation
      type="WORKSPACE"
      {id}
      changes={recent.value?.Changes}
      members={Object.values(card.value?.ACLs ?? {})
        .filter(({ Label }) => Label)
        .sort((a, b) => a.GrantedAt - b.GrantedAt)}
      prompt={t`Message ${workspace.label}`}
      empty={t`Say hello. Type @ to notify somebody.`}
      onattach={folder ? (files) => attach(files, { cell: id, folder }) : undefined}
    />
  {/key}
{:else}
  <p class="scroll soft">{t`The chat of this cell is turned off.`}</p>
{/if}
