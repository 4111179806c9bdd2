<script lang="ts">
  import { formatBytes, formatDuration, formatMoment } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Level from '../../ui/Level.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { nameOf, type Overview } from '../cluster/cluster';
  import ServerText from '../cluster/ServerText.svelte';
  import State from '../State.svelte';

  const COMMAND = 'skep backup schedule TARGET --at 02:00';
  let { overview }: { overview: Overview } = $props();

  const { status, time } = $derived(overview);
  const { schedule, running, last_success_at: goodAt } = $derived(status.backup);
  const writer = $derived(status.nodes.find(({ id }) => id === schedule?.node));
  const hasStopped = $derived(!!schedule?.node && !writer);
  const isRunning = $derived(running.some(({ target }) => target === schedule?.target));
  const isPaused = $derived(
    status.workers.some(({ name, state }) => name === 'backup' && state === 'paused'),
  );

  function nextRun(at: number) {
    if (hasStopped) return t`Never`;
    if (isRunning) return t`Running now`;
    if (isPaused) return t`Paused`;
    if (writer && !writer.alive) return t`Not while node ${writer.name} is offline`;
    return at > time ? formatMoment(at) : t`Due since ${formatMoment(at)}`;
  }

  const backUp = (target: string) =>
    openDialog(ChangeDialog, {
      title: t`Back up now`,
      action: t`Back up now`,
      text: t`Everything new is copied to ${target}. The schedule keeps its times.`,
      calls: [['POST', '/a/skep/cluster/back-up', {}]],
    });

  const EXPORT = 'skep key export';
</script>

{#if schedule?.last_error}
  <div class="note is-bad" role="alert">
    <Icon name="bad" class="is-bad" />
    <span class="grow">
      <b>{hasStopped ? t`Backups have stopped.` : t`The last backup failed.`}</b>
      <ServerText text={schedule.last_error} />
    </span>
  </div>
{/if}

{#if isPaused}
  <div class="note" role="status">
    <span class="grow">
      {t`Backups are paused, as they are after a restore. Unless this cluster is a drill, resume “backup” under Services.`}
    </span>
  </div>
{/if}

<section class="section" aria-label={t`Last good backup`}>
  <h2>{t`Last good backup`}</h2>
  <p>
    {#if goodAt}{t`${formatMoment(goodAt)}, ${formatDuration(Math.max(0, time - goodAt))} old`}
    {:else}<State tone="warn" text={t`None`} />{/if}
  </p>
</section>

{#if running.length}
  <section class="section" aria-label={t`Running now`}>
    <h2>{t`Running now`}</h2>
    {#each running as { target, step, done_bytes: done, total_bytes: total } (target)}
      <p class="mono">{target}</p>
      {#if total}<Level value={done / total} label={t`Progress`} />{/if}
      <p class="small soft">
        <ServerText text={step} />
        {#if total}{t`${formatBytes(done)} of ${formatBytes(total)}`}{:else if done}{formatBytes(
            done,
          )}{/if}
      </p>
    {/each}
  </section>
{/if}

<section class="section" aria-label={t`Schedule`}>
  <h2>{t`Schedule`}</h2>
  {#if schedule}
    <dl class="facts">
      <dt>{t`Target`}</dt>
      <dd class="mono">{schedule.target}</dd>
      {#if schedule.node}
        <dt>{t`Node`}</dt>
        <dd>{nameOf(status, schedule.node)}</dd>
      {/if}
      <dt>{t`Interval`}</dt>
      <dd>{formatDuration(schedule.every_seconds)}</dd>
      <dt>{t`Next run`}</dt>
      <dd>{nextRun(schedule.next_at)}</dd>
    </dl>
    <div>
      <button
        class="btn"
        disabled={hasStopped || isRunning || isPaused}
        onclick={() => backUp(schedule.target)}
      >
        {t`Back up now`}
      </button>
    </div>
  {:else}<p><State tone="warn" text={t`No backups are scheduled.`} /></p>{/if}
  <p class="small soft">
    {t`Set the schedule on a node. TARGET is a folder there, or s3://BUCKET/PREFIX. The time is in UTC.`}
  </p>
  <CopyBox label={t`Command`} text={COMMAND} />
</section>

<section class="section" aria-label={t`Recovery sheet`}>
  <h2>{t`Recovery sheet`}</h2>
  <p>
    {t`Nobody can restore a backup without the recovery sheet. Print it with this command on a node, and keep it away from the cluster.`}
  </p>
  <CopyBox label={t`Command for the recovery sheet`} text={EXPORT} />
</section>

<style>
  .mono {
    overflow-wrap: anywhere;
  }
</style>
