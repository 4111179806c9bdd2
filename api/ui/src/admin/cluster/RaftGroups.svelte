<script lang="ts">
  import { formatNumber, plural } from '../../core/format';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import State from '../State.svelte';
  import { nameOf, useCluster } from './cluster';

  const cluster = useCluster();
  const isAlive = (id: number) =>
    cluster.value!.status.nodes.some((node) => node.id === id && node.alive);
  const spareOf = (voters: number[]) =>
    voters.filter(isAlive).length - Math.floor(voters.length / 2) - 1;
</script>

<Screen title="Raft groups" subtitle="Each group works while a majority of its voters is online.">
  <Loaded resource={cluster}>
    {#snippet children({ status })}
      {const names = $derived(
        (ids: number[]) =>
          ids.map((id) => nameOf(status, id) + (isAlive(id) ? '' : ' (offline)')).join(', ') || '–',
      )}
      <Table
        label="Raft groups"
        columns={[
          'Group',
          'Leader',
          'Voters',
          'Learners',
          'Applied index',
          'Largest lag',
          'Quorum',
        ]}
        rows={status.groups}
      >
        {#snippet cells(group)}
          {const spare = $derived(spareOf(group.voters))}
          <td class="strong">{group.name}</td><td>
            {group.leader ? names([group.leader]) : 'none'}
          </td><td>{names(group.voters)}</td><td>{names(group.learners)}</td>
          <td>{formatNumber(group.applied)}</td><td>{plural(group.lag, 'entry', 'entries')}</td>
          <td>
            {#if spare > 0}<State
                tone="good"
                text="can lose {plural(spare, 'voter')}"
              />{:else if spare === 0}<State tone="warn" text="can’t lose a voter" />{:else}<State
                tone="bad"
                text="lost"
              />{/if}
          </td>
        {/snippet}
      </Table>
      {#each status.groups.filter((group) => group.voters.length && spareOf(group.voters) < 0) as { name }}
        <p class="note is-bad">
          Start the offline voters of {name} to restore its quorum. If they are gone for good, this command
          shows what a recovery would lose.
        </p>
        <CopyBox label="Recovery command" text={skep('recover', '--group', name)} />
      {/each}
    {/snippet}
  </Loaded>
</Screen>
