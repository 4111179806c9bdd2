<script lang="ts">
  import { navigate, route } from '../core/router.svelte';
  import Shell from '../shell/Shell.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import Profile from './Profile.svelte';
  import Security from './Security.svelte';
  import Sessions from './Sessions.svelte';
  import Tokens from './Tokens.svelte';

  const TABS = [
    { id: 'profile', label: 'Profile', View: Profile },
    { id: 'security', label: 'Security', View: Security },
    { id: 'tokens', label: 'Tokens', View: Tokens },
    { id: 'sessions', label: 'Sessions', View: Sessions },
  ];
  const tab = $derived(TABS.find(({ id }) => id === route.parts[1]) ?? TABS[0]);
</script>

<Shell title="Settings">
  <Screen title="Settings">
    {#snippet tabs()}<Tabs
        label="Settings"
        tabs={TABS}
        bind:value={() => tab.id, (id) => navigate(`/me/${id}`)}
      />{/snippet}
    <tab.View />
  </Screen>
</Shell>
