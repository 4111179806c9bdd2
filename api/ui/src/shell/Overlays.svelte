<script lang="ts">
  import { connection } from '../core/nodes.svelte';
  import { overlays, report } from '../core/overlays.svelte';
  import { release } from '../core/release.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Menu from '../ui/Menu.svelte';

  function undo() {
    void report(t`That couldn't be undone`, overlays.toast!.undo!);
    overlays.toast = undefined;
  }
</script>

{#each overlays.dialogs as dialog (dialog)}<dialog.View {...dialog.props} />{/each}

{#each overlays.menu ? [overlays.menu] : [] as menu (menu)}
  <Menu {menu} onclose={() => (overlays.menu = undefined)} />
{/each}

<div role="status">
  {#if connection.unsettled > 0}
    <p class="toast">{t`Checking whether the change was saved…`}</p>
  {:else if overlays.toast}
    <p class="toast">
      {overlays.toast.text}
      {#if overlays.toast.undo}<button class="btn" onclick={undo}>{t`Undo`}</button>{/if}
    </p>
  {:else if session.cannotRenew && connection.origin !== location.origin}
    <p class="toast">
      {t`The server where you signed in is offline.`}
      <button class="btn" onclick={session.moveOn}>{t`Continue on another`}</button>
    </p>
  {:else if release.isOutdated}
    <p class="toast">
      {t`A new version is ready.`}
      <button class="btn" onclick={() => location.reload()}>{t`Reload`}</button>
      <button class="btn" onclick={() => (release.isOutdated = false)}>{t`Later`}</button>
    </p>
  {/if}
</div>

<style>
  .toast {
    z-index: 9;
    inset-block-end: 136px;
    min-block-size: 44px;
    max-inline-size: calc(100vw - 24px);
    overflow-wrap: anywhere;
  }
  .toast:not(:has(.btn)) {
    padding-inline-end: var(--s4);
    pointer-events: none;
  }
</style>
