<script lang="ts">
  import WatchedItems from '../activity/WatchedItems.svelte';
  import { navigate, route } from '../core/router.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import Devices from './Devices.svelte';
  import Profile from './Profile.svelte';
  import Security from './Security.svelte';
  import Sessions from './Sessions.svelte';
  import Storage from './Storage.svelte';
  import Tokens from './Tokens.svelte';

  const TABS = [
    { id: 'profile', label: t`Profile`, View: Profile },
    { id: 'security', label: t`Security`, View: Security },
    { id: 'devices', label: t`Connect a device`, View: Devices },
    { id: 'tokens', label: t`Tokens`, View: Tokens },
    { id: 'sessions', label: t`Sessions`, View: Sessions },
    { id: 'notifications', label: t`Watched items`, View: WatchedItems },
    { id: 'storage', label: t`Storage`, View: Storage },
  ];
  const tab = $derived(TABS.find(({ id }) => id === route.parts[1]) ?? TABS[0]);
</script>

<Shell title={t`Settings`}>
  <Screen title={t`Settings`}>
    {#snippet tabs()}<Tabs
        label={t`Settings`}
        tabs={TABS}
        bind:value={() => tab.id, (id) => navigate(`/me/${id}`)}
      />{/snippet}
    <tab.View />
  </Screen>
</Shell>
