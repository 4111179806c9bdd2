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
  import { asking } from '../menu';
  import State from '../State.svelte';

  const STATES: Record<string, string> = {
    Queued: t`Queued`,
    Running: t`Running`,
    Finished: t`Finished`,
    Error: t`Error`,
    Interrupted: t`Interrupted`,
  };

  const jobs = resource(
    (signal) => query<Schema<'restUserJobsCollection'>>('/a/jobs/user', { Owner: '*' }, { signal }),
    { everyMs: 2000 },
  );

  const menu = ({ ID, Label: name, Tasks }: Schema<'jobsJob'>) => ({
    name,
    entries: [
      Tasks[0].CanStop &&
        asking({
          label: t`Stop job`,
          icon: 'pause',
          name,
          text: t`Steps that are already finished aren’t undone.`,
          call: ['PUT', '/a/jobs/user', { Cmd: 'Stop', JobId: ID }],
        }),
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
          <td class="strong">{job.Label}<span class="detail">{task.StatusMessage}</span></td><td>
            {job.Owner}
          </td><td>{formatWhen(job.CreatedAt)}</td>
          <td>
            {#if task.CanStop}{STATES[task.Status] ?? task.Status}<Level
                thin
                value={task.Progress}
                label={t`Progress`}
              />{:else}<State
                tone={task.Status === 'Finished'
                  ? 'good'
                  : task.Status === 'Error'
                    ? 'bad'
                    : 'warn'}
                text={STATES[task.Status] ?? task.Status}
              />{/if}
          </td>
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Screen>
