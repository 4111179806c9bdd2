<script lang="ts">
  import { plural } from '../core/format';
  import { report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { folderUrl } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import { refusalText } from '../language/server';
  import Icon from '../ui/Icon.svelte';
  import Level from '../ui/Level.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import { undoUrl, type UndoChoice } from './address';
  import { hasChanges, isRunning, readUndo, stopUndo, type UndoReport } from './jobs';
  import UndoSummary from './UndoSummary.svelte';

  let { id, choice }: { id: string; choice: UndoChoice } = $props();

  let last: UndoReport | undefined;
  const job = resource(
    async (signal) => (last && !isRunning(last) ? last : (last = await readUndo(id, signal))),
    { everyMs: 700 },
  );

  const reversalOf = ({ UndoCredential, Until }: UndoReport) =>
    undoUrl({ by: session.user.login, credential: UndoCredential, since: Until });
</script>

<Loaded resource={job}>
  {#snippet children(undo: UndoReport)}
    {const isDone = $derived(undo.Status === 'Finished')}
    {const mood = $derived(isRunning(undo) ? '' : isDone && !undo.RuinedCount ? 'good' : 'warn')}
    <p class={['note', mood && `is-${mood}`]} role="status">
      <Icon name={mood || 'undo'} class={mood && `is-${mood}`} />
      <span class="grow anywhere">
        {#if isRunning(undo)}{t`Undoing… This goes on if you close the page.`}
        {:else if isDone && undo.RuinedCount}
          {t`The undo has left ${plural(undo.RuinedCount, 'file')} overwritten or deleted.`}
        {:else if isDone}{t`The undo is finished.`}
        {:else}
          {t`The undo stopped early. You can safely repeat it.`}
          {#if undo.Status === 'Error'}{refusalText(undo.ErrorCode, undo.Message)}{/if}
        {/if}
      </span>
    </p>
    {#if isRunning(undo)}<Level
        value={undo.Progress}
        label={`${Math.round(undo.Progress * 100)} %`}
      />{/if}
    <UndoSummary report={undo}>
      <div class="line wrap">
        {#if isRunning(undo)}
          <button class="btn" onclick={() => report(t`Error`, () => stopUndo(id))}>
            {t`Stop`}
          </button>
        {:else}
          {#if isDone && undo.MendSince}<a
              class="btn btn-main"
              href={undoUrl({ ...choice, mend: '1', job: '' })}
            >
              {t`Mend these files…`}
            </a>
          {:else if isDone}<a class="btn btn-main" href={folderUrl(choice.path ?? '')}>
              {t`Go to the files`}
            </a>
          {:else}<a class="btn btn-main" href={undoUrl({ ...choice, job: '' })}>
              {t`Try again`}
            </a>{/if}
          {#if hasChanges(undo)}<a class="btn" href={reversalOf(undo)}>
              {t`Take this undo back…`}
            </a>{/if}
        {/if}
      </div>
    </UndoSummary>
  {/snippet}
</Loaded>
