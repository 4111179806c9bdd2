<script lang="ts">
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import StorageByKind from './StorageByKind.svelte';
</script>

{#each session.workspaces.filter(({ isPersonal, isCell }) => isPersonal && !isCell) as workspace (workspace.id)}
  <StorageByKind {workspace} />
{:else}<p class="soft">{t`You have no personal files.`}</p>{/each}
