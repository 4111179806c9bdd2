<!-- Lists the cells that the person can open, and those that are only visible to them. -->
<script lang="ts">
  import { folderUrl } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Icon from '../ui/Icon.svelte';
  import Screen from '../ui/Screen.svelte';
  import ShareList from './ShareList.svelte';

  const ONLY_VISIBLE = { ShareType: 'CELLS', OnlyVisible: true };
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
    <section>
      <h2>{t`Visible to you`}</h2>
      <p class="small soft">{t`You see who is in these cells. For their files, ask the owner.`}</p>
      <ShareList filter={ONLY_VISIBLE} empty={t`There is nothing here yet.`} />
    </section>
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
