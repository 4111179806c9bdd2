<!-- Leads from the choice of an author through the preview to the undo's result. -->
<script lang="ts">
  import { route } from '../core/router.svelte';
  import { t } from '../language/language';
  import Screen from '../ui/Screen.svelte';
  import type { UndoChoice } from './address';
  import UndoChooser from './UndoChooser.svelte';
  import UndoProgress from './UndoProgress.svelte';

  const choice: UndoChoice = $derived(Object.fromEntries(route.query));
</script>

<Screen title={t`Undo changes`}>
  <div class="section form-width">
    {#if choice.job}
      {#key choice.job}<UndoProgress id={choice.job} {choice} />{/key}
    {:else}<UndoChooser {choice} />{/if}
  </div>
</Screen>

<style>
  .section {
    gap: var(--s4);
  }
</style>
