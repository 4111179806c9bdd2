<script lang="ts">
  import { get } from '../../core/api';
  import { formatDay, formatExactTime } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';
  import SidePanel from '../../ui/SidePanel.svelte';
  import { send, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { nameOf, useCluster } from '../cluster/cluster';
  import State from '../State.svelte';
  import { STATES, toneOf } from './jobs';

  type Details = Schema<'JobDetails'>;

  const PAGE_SIZE = 20;
  let { id, onchoose }: { id: string; onchoose: (id?: string) => void } = $props();

  const cluster = useCluster();
  const details = resource((signal) => get<Details>(`/a/skep/jobs/${id}`, { signal }), {
    everyMs: 2000,
  });
  let offset = $state(0);

  function textOf({ Event, Node, UserName: person }: Details['Log'][number]) {
    const node = cluster.value ? nameOf(cluster.value.status, Node) : `#${Node}`;
    const texts: Record<string, string> = {
      queued: t`Queued by ${person}`,
      started: t`Started on ${node}`,
      'taken-over': t`Taken over by ${node}, because its node stopped responding`,
      released: t`Queued again, because ${node} was shutting down`,
      finished: t`Finished on ${node}`,
      failed: t`Failed on ${node}`,
      stopped: t`Stopped by ${person}`,
      repeated: t`Run again by ${person}, as a new job`,
    };
    return texts[Event] ?? Event;
  }

  function runAgain({ Job: { Label, Owner }, Target }: Details) {
    const calls: Call[] = [['POST', `/a/skep/jobs/${id}/again`, {}]];
    openDialog(ChangeDialog, {
      title: `${t`Run again`}: ${Label}`,
      action: t`Run again`,
      text: Target
        ? t`A new job handles the remaining items as they are now, with the access that ${Owner} has.`
        : t`A new job restores it with the access that ${Owner} has. This also undoes the changes made since the first attempt.`,
      calls,
      onsubmit: async () => onchoose((await send<Schema<'restUserJobResponse'>>(calls)).JobUuid),
    });
  }
</script>

<SidePanel
  title={details.value?.Job.Label ?? t`Job`}
  subtitle={details.value?.Job.Owner}
  onclose={() => onchoose()}
>
  <Loaded resource={details}>
    {#snippet children(shown)}
      {const { Job, Target, Steps, Log, CanRunAgain } = $derived(shown)}
      {#if Job.Tasks[0].Status === 'Error'}<p class="note is-bad">
          {Job.Tasks[0].StatusMessage}
        </p>{/if}
      {#if CanRunAgain}<div class="line">
          <button class="btn btn-main" onclick={() => runAgain(shown)}>{t`Run again`}</button>
        </div>{/if}
      <section class="section">
        <h3>{t`Steps`}</h3>
        {#if Target}<p class="small soft">{t`Target: ${Target}`}</p>{/if}
        <ul class="people" aria-label={t`Steps`}>
          {#each Steps.slice(offset, offset + PAGE_SIZE) as { Path, Status }}
            <li>
              <bdi class="grow">{Path}</bdi>
              <span class="nobreak">
                {#if ['Finished', 'Error', 'Interrupted'].includes(Status)}<State
                    tone={toneOf(Status)}
                    text={STATES[Status]}
                  />{:else}<span class="soft">{STATES[Status]}</span>{/if}
              </span>
            </li>
          {:else}<li class="soft">
              {t`Steps aren’t kept for the recycle bin, deletions and very large jobs.`}
            </li>{/each}
        </ul>
        <Pager bind:offset size={PAGE_SIZE} total={Steps.length} />
      </section>
      <section class="section">
        <h3>{t`Log`}</h3>
        <ul class="people" aria-label={t`Log`}>
          {#each Log as line}
            <li>
              <span class="grow">
                {textOf(line)}
                <span class="detail">{formatDay(line.Time)}, {formatExactTime(line.Time)}</span>
              </span>
            </li>
          {/each}
        </ul>
      </section>
    {/snippet}
  </Loaded>
</SidePanel>
