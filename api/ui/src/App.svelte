<script lang="ts">
  import { followUnread } from './chat/unread.svelte';
  import { followEvents, onEvent } from './core/live.svelte';
  import { moveToPeer } from './core/nodes.svelte';
  import { applyPreferences } from './core/preferences.svelte';
  import { onMissingScript } from './core/release.svelte';
  import { followLink, route } from './core/router.svelte';
  import { renewToken, session } from './core/session.svelte';
  import { refreshWorkspaces } from './core/workspaces';
  import { t } from './language/language';
  import { preloadScreens, screens } from './routes';
  import { beginGoTo, finishGoTo } from './shell/go-to';
  import Overlays from './shell/Overlays.svelte';
  import Shell from './shell/Shell.svelte';
  import Problem from './ui/Problem.svelte';
  import { uploads } from './upload/queue.svelte';
  import Tray from './upload/Tray.svelte';

  const PRELOAD_AFTER_MS = 1500;
  const load = $derived(screens[route.parts[0]]);
  const reload = () => location.reload();

  async function start() {
    await renewToken().catch(async (error) => {
      if (error instanceof TypeError) await moveToPeer();
      throw error;
    });
    await refreshWorkspaces();
    followEvents();
    onEvent((message) => {
      if (['idm', 'resync'].includes(message['@type'])) refreshWorkspaces().catch(() => {});
    });
    setTimeout(() => preloadScreens(session.hasConsole), PRELOAD_AFTER_MS);
  }

  const started = start();
  $effect(applyPreferences);
  followUnread();
  addEventListener('vite:preloadError', () =>
    onMissingScript(() => uploads.snapshot.some(({ state }) => state !== 'done')),
  );
</script>

<svelte:window onclick={followLink} onkeydown={beginGoTo} onkeydowncapture={finishGoTo} />

{#await started then}
  {#await load() then { default: Screen }}
    <Screen />
  {:catch}
    <Shell title={t`Error`}>
      <main class="main">
        <Problem
          error={t`This screen couldn't be loaded. There may be a new version.`}
          retry={reload}
        />
      </main>
    </Shell>
  {/await}
  <Tray />
  <Overlays />
{:catch error}
  <Problem {error} retry={reload} />
{/await}
