<script lang="ts">
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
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
  <Screen title={t`Activity`}>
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
</Shell>
