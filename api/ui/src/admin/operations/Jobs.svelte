<script lang="ts">
  import { query } from '../../core/api';
  import { formatWhen } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Level from '../../ui/Level.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import State from '../State.svelte';
  import JobPanel from './JobPanel.svelte';
  import { STATES, stopping, toneOf } from './jobs';

  const jobs = resource(
    (signal) => query<Schema<'restUserJobsCollection'>>('/a/jobs/user', { Owner: '*' }, { signal }),
    { everyMs: 2000 },
  );
  let chosenId = $state<string>();

  const menu = ({ ID, Label: name, Tasks }: Schema<'jobsJob'>) => ({
    name,
    entries: [
      { label: t`Steps and log`, icon: 'eye', run: () => (chosenId = ID) },
      Tasks[0].CanStop && stopping(ID, name),
    ],
  });
</script>

<Screen title={t`Jobs`} subtitle={t`If a node fails, another continues its jobs.`}>
  <Loaded resource={jobs}>
    {#snippet children({ Jobs })}
      <Table
        label={t`Jobs`}
        columns={[t`Job`, t`Person`, t`Started`, t`State`]}
        rows={Jobs}
        {menu}
        empty={t`There are no jobs. Large copies, moves and restores appear here.`}
      >
        {#snippet cells(job)}
          {const [task] = $derived(job.Tasks)}
          <td>
            <button class="row-link" onclick={() => (chosenId = job.ID)}>
              {job.Label}<span class="detail">{task.StatusMessage}</span>
            </button>
          </td><td>
            {job.Owner}
          </td><td>{formatWhen(job.CreatedAt)}</td>
          <td class="nobreak">
            {#if task.CanStop}{STATES[task.Status] ?? task.Status}<Level
                thin
                value={task.Progress}
                label={t`Progress`}
              />{:else}<State
                tone={toneOf(task.Status)}
                text={STATES[task.Status] ?? task.Status}
              />{/if}
          </td>
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Screen>
{#if chosenId}{#key chosenId}<JobPanel
      id={chosenId}
      onchoose={(id) => (chosenId = id)}
    />{/key}{/if}
