<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { itemUrl } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import Feed from './Feed.svelte';
  import { listWatches, setWatch } from './watches';

  const TABS = [
    { id: 'inbox', label: t`Notifications` },
    { id: 'mine', label: t`My activity` },
    { id: 'watched', label: t`Watched items` },
  ];
  let tab = $state('inbox');
  const watches = liveResource((signal) => listWatches([], signal));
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
    {:else}
      <Loaded resource={watches}>
        {#snippet children(list)}
          <ul class="people">
            {#each list as { ObjectId, Path } (ObjectId)}
              <li>
                <a class="row-link grow anywhere" href={itemUrl(Path)}>
                  {Path || t`An item that you can’t open any more`}
                </a><button class="btn btn-s" onclick={() => setWatch(ObjectId, false)}>
                  {t`Stop watching`}
                </button>
              </li>
            {:else}<li class="soft">
                {t`Open the details of a file or folder to watch it for changes.`}
              </li>{/each}
          </ul>
        {/snippet}
      </Loaded>
    {/if}
  </Screen>
</Shell>
