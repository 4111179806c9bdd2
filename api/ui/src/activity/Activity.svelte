<script lang="ts">
  import { route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import { undoUrl } from '../undo/address';
  import Feed from './Feed.svelte';
  import WatchedItems from './WatchedItems.svelte';

  const TABS = [
    { id: 'inbox', label: t`Notifications` },
    { id: 'mine', label: t`My activity` },
    { id: 'watched', label: t`Watched items` },
  ];
  let tab = $state('inbox');
</script>

<Shell title={t`Activity`}>
  {#if route.parts[1] === 'undo'}
    {#await import('../undo/Undo.svelte') then { default: Undo }}<Undo />
    {:catch error}<main class="main">
        <Problem {error} retry={() => location.reload()} />
      </main>{/await}
  {:else}
    <Screen title={t`Activity`}>
      {#snippet actions()}<a class="btn" href={undoUrl()}>
          <Icon name="undo" />{t`Undo changes…`}
        </a>{/snippet}
      {#snippet tabs()}<Tabs label={t`Kinds of activity`} tabs={TABS} bind:value={tab} />{/snippet}
      {#if tab === 'inbox'}<Feed
          context="MYFEED"
          empty={t`New cells, mentions and changes to items that you watch appear here.`}
        />
      {:else if tab === 'mine'}<Feed
          context="USER_ID"
          of={session.user.login}
          empty={t`You haven’t changed anything lately.`}
        />
      {:else}<WatchedItems />{/if}
    </Screen>
  {/if}
</Shell>
