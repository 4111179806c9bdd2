<script lang="ts">
  import { formatBytes, formatDuration, formatNumber, formatWhen, plural } from '../../core/format';
  import { t } from '../../language/language';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import State from '../State.svelte';
  import { groupMenu } from './actions';
  import { nameOf, useCluster } from './cluster';

  const ELECTIONS: Record<string, string> = {
    only_voter: t`it was the only voter`,
    timeout: t`no leader responded`,
    shutdown: t`the last leader shut down`,
    balance: t`to spread the leaders`,
    preference: t`chosen by an administrator`,
    membership: t`the last leader gave up its vote`,
    clock: t`the last leader’s clock was wrong`,
    disk_full: t`the last leader’s disk was full`,
    damage: t`the last leader’s replica was damaged`,
    unreachable: t`the last leader could not be called`,
    slow_disk: t`the last leader’s disk was too slow`,
  };

  const cluster = useCluster();
  const lagTime = (ms: number) => (ms < 1000 ? t`${ms} ms` : formatDuration(ms / 1000));
  const isAlive = (id: number) =>
    cluster.value!.status.nodes.some((node) => node.id === id && node.alive);
  function zonesOf(voters: number[]) {
    const nodes = cluster.value!.status.nodes.filter(({ id }) => voters.includes(id));
    const zones = [...new Set(nodes.map(({ zone }) => zone))].sort();
    return zones.length > 0 ? `${plural(zones.length, 'zone')}: ${zones.join(', ')}` : '';
  }
  const spareOf = (voters: number[]) =>
    voters.filter(isAlive).length - Math.floor(voters.length / 2) - 1;
</script>

<Screen
  title={t`Raft groups`}
  subtitle={t`Each group works while a majority of its voters is online.`}
>
  <Loaded resource={cluster}>
    {#snippet children({ status, time })}
      {const names = $derived(
        (ids: number[]) =>
          ids
            .map((id) => nameOf(status, id) + (isAlive(id) ? '' : ` (${t`offline`})`))
            .join(', ') || '–',
      )}
      <Table
        label={t`Raft groups`}
        columns={[
          t`Group`,
          t`Leader`,
          t`Voters`,
          t`Learners`,
          t`Commit index`,
          t`Log size`,
          t`Largest lag`,
          t`Quorum`,
        ]}
        rows={status.groups}
        menu={(group) => groupMenu(status, group)}
      >
        {#snippet cells(group)}
          {const spare = $derived(spareOf(group.voters))}
          <td class="strong">
            {group.name}<span class="detail">{t`term ${group.term}`}</span>
          </td><td>
            {group.leader ? names([group.leader]) : t`none`}
            {#if group.preferred_leader && group.voters.includes(group.preferred_leader)}<span
                class="detail"
              >
                {t`preferred: ${nameOf(status, group.preferred_leader)}`}
              </span>{/if}
            {#if group.election_reason}<span class="detail">
                {t`Elected: ${formatWhen(time - group.election_seconds_ago!)}`}
              </span>
              <span class="detail">{ELECTIONS[group.election_reason]}</span>{/if}
          </td><td>
            {names(group.voters)}<span class="detail">{zonesOf(group.voters)}</span>
          </td><td>{names(group.learners)}</td>
          <td>
            {formatNumber(group.committed)}
            <span class="detail">{t`${formatNumber(group.applied)} applied`}</span>
          </td><td>
            {formatBytes(group.log_bytes)}
            <span class="detail">
              {plural(group.entries_since_snapshot, 'entry', 'entries')}
            </span>
            <span class="detail">
              {group.snapshot_age_seconds == null
                ? t`No snapshot since the start`
                : t`Snapshot age: ${formatDuration(group.snapshot_age_seconds)}`}
            </span>
          </td><td>
            {plural(group.lag, 'entry', 'entries')}
            {#if group.lagging_node}<span class="detail">
                {t`${nameOf(status, group.lagging_node)} is ${lagTime(group.lag_ms)} behind`}
              </span>{/if}
          </td>
          <td>
            {#if spare > 0}<State
                tone="good"
                text={t`can lose ${plural(spare, 'voter')}`}
              />{:else if spare === 0}<State
                tone="warn"
                text={t`can’t lose a voter`}
              />{:else}<State tone="bad" text={t`lost`} />{/if}
          </td>
        {/snippet}
      </Table>
      {#each status.groups.filter((group) => group.voters.length && spareOf(group.voters) < 0) as { name }}
        <p class="note is-bad">
          {t`Start the offline voters of ${name} to restore its quorum. If they are gone for good, this command shows what a recovery would lose.`}
        </p>
        <CopyBox label={t`Recovery command`} text={skep('recover', '--group', name)} />
      {/each}
    {/snippet}
  </Loaded>
</Screen>
