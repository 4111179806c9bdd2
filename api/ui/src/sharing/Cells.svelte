<!-- Lists the cells that the person can open. -->
<script lang="ts">
  import { folderUrl } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Icon from '../ui/Icon.svelte';
  import Screen from '../ui/Screen.svelte';

  const cells = $derived(session.workspaces.filter(({ isCell }) => isCell));
</script>

<Shell title={t`Cells`}>
  <Screen title={t`Cells`}>
    <ul class="people">
      {#each cells as { id, slug, label, description, canEdit } (id)}
        <li>
          <Icon name="cell" />
          <a class="row-link grow anywhere" href={folderUrl(slug)}>
            <bdi>{label}</bdi>
            {#if description}<span class="detail">{description}</span>{/if}
          </a>
          <span class="small soft">{canEdit ? t`Can edit` : t`Can view`}</span>
        </li>
      {:else}
        <li>
          <p class="empty grow">
            <Icon name="cell" />
            {session.user.isExternal
              ? t`What people share with you appears here.`
              : t`There are none yet. Select a file or folder and choose “${t`Share…`}”.`}
          </p>
        </li>
      {/each}
    </ul>
  </Screen>
</Shell>

<style>
  li {
    padding-block: var(--s2);
  }
  .empty {
    margin: 0;
  }
</style>
