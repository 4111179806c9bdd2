<script lang="ts">
  import { formatBytes, formatDuration, plural } from '../core/format';
  import { confirm, openDialog } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { t } from '../language/language';
  import IconButton from '../ui/IconButton.svelte';
  import Level from '../ui/Level.svelte';
  import ConflictDialog from './ConflictDialog.svelte';
  import { totalsOf, uploads, type Upload } from './queue.svelte';
  import { sourcesOf } from './sources';
  import TrayLine from './TrayLine.svelte';
  import { discard, unfinished } from './unfinished';
  import UnfinishedLine from './UnfinishedLine.svelte';

  const LINES_MAX = 50;
  const SPEED_WINDOW_MS = 8000;
  const URGENCY = ['failed', 'conflict', 'running', 'queued', 'done'];

  let earlier = $state.raw(unfinished());
  const sources = resource(() => sourcesOf(() => unfinished().map(({ id }) => id)));
  let bytesPerSecond = $state(0);
  let samples: { ms: number; bytes: number }[] = [];

  const totals = $derived(totalsOf(uploads.snapshot));
  const left = $derived(uploads.snapshot.length - totals.done);
  const needsAttention = $derived(left + earlier.length > 0);
  let isExpanded = $derived(needsAttention);
  const urgency = ({ state }: Upload) => URGENCY.indexOf(state);
  const groups = $derived([
    ...Map.groupBy(
      uploads.snapshot.toSorted((a, b) => urgency(a) - urgency(b)),
      ({ group }) => group,
    ),
  ]);

  $effect(() => {
    const waiting = earlier.filter(
      ({ path }) => !uploads.snapshot.some(({ transfer }) => transfer.path === path),
    );
    if (waiting.length < earlier.length) earlier = waiting;
  });

  $effect(() => {
    const [ms, bytes] = [performance.now(), totals.sentBytes];
    samples = [...samples.filter((sample) => ms - sample.ms < SPEED_WINDOW_MS), { ms, bytes }];
    bytesPerSecond = ((bytes - samples[0].bytes) / (ms - samples[0].ms || Infinity)) * 1000;
  });

  async function close() {
    const question = {
      title: t`Give up ${plural(left + earlier.length, 'upload')}?`,
      text: t`Files that have already arrived will stay.`,
      action: t`Give up`,
    };
    if (left + earlier.length > 0 && !(await confirm(question))) return;
    uploads.cancel(uploads.snapshot);
    for (const { id, path } of earlier) discard(id, path);
    earlier = [];
  }

  /** Stops the browser from opening a file that is dropped beside a folder. */
  function ondragover(event: DragEvent) {
    if (event.defaultPrevented || !event.dataTransfer?.types.includes('Files')) return;
    event.preventDefault();
    event.dataTransfer.dropEffect = 'none';
  }
</script>

<svelte:window
  {ondragover}
  onbeforeunload={(event) => {
    if (left > 0) event.preventDefault();
  }}
/>

{#if groups.length + earlier.length > 0}
  <section class="tray tray-float" aria-label={t`Uploads`}>
    <header>
      <span class="grow clip">
        <b class="strong" role="status">
          {totals.active
            ? uploads.isPaused || totals.arePaused
              ? t`Paused`
              : t`Uploading`
            : totals.done
              ? t`${plural(totals.done, 'file')} uploaded`
              : t`Unfinished uploads`}
        </b>
        {#if totals.active && !uploads.isPaused && !totals.arePaused && bytesPerSecond > 0}
          <span class="soft tiny">
            {t`${formatBytes(bytesPerSecond)}/s · ${formatDuration(
              (totals.bytes - totals.sentBytes) / bytesPerSecond,
            )} left`}
          </span>
        {:else if totals.failed.length}<span class="is-bad small">
            · {t`${totals.failed.length} failed`}
          </span>{/if}
      </span>
      {#if totals.active}
        <IconButton
          small
          icon={uploads.isPaused ? 'upload' : 'pause'}
          label={uploads.isPaused ? t`Resume all` : t`Pause all`}
          onclick={() => uploads.togglePause()}
        />
      {:else if totals.failed.length}
        <IconButton
          small
          icon="retry"
          label={t`Retry all`}
          onclick={() => uploads.retry(totals.failed)}
        />
      {/if}
      <IconButton
        small
        icon={isExpanded ? 'down' : 'up'}
        label={isExpanded ? t`Collapse` : t`Expand`}
        onclick={() => (isExpanded = !isExpanded)}
      />
      <IconButton small icon="close" label={t`Close uploads`} onclick={close} />
    </header>
    {#if totals.active}<Level
        value={totals.percent / 100}
        label={t`${totals.percent} percent uploaded`}
      />{/if}
    {#if totals.conflict.length}
      <p class="note is-warn" role="alert">
        <span class="grow">
          {plural(totals.conflict.length, 'file already exists', 'files already exist')}.
        </span>
        <button
          class="btn btn-s"
          onclick={() => openDialog(ConflictDialog, { conflicts: totals.conflict })}
        >
          {t`Review`}
        </button>
      </p>
    {/if}
    <ul hidden={!isExpanded}>
      {#each earlier as upload (upload.id)}<UnfinishedLine
          {upload}
          source={sources.value?.[upload.id]}
        />{/each}
      {#each groups.slice(0, LINES_MAX) as [path, members] (path)}<TrayLine
          {path}
          {members}
        />{/each}
    </ul>
  </section>
{/if}

<style>
  .tray {
    position: fixed;
    z-index: 4;
    inset-block-end: 136px;
    grid-template-columns: minmax(0, 1fr);
    max-inline-size: calc(100vw - 32px);
    padding-block: 0 var(--s1);
    border-radius: var(--radius-3);
  }
  @media (width >= 1100px) {
    :global(body:has(.aside)) .tray {
      inset-inline-end: calc(var(--aside) + var(--s5));
    }
  }
  ul {
    max-block-size: 30dvh;
    overflow: auto;
  }
  .note {
    margin: var(--s1) var(--s2);
    padding: 6px 10px;
  }
</style>
