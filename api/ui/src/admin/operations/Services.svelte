<script lang="ts">
  import { get } from '../../core/api';
  import { formatBytes, formatNumber } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { workerMenu } from '../cluster/actions';
  import { stateOf, sum, type Status, type Worker } from '../cluster/cluster';
  import State from '../State.svelte';
  import LastError from './LastError.svelte';
  import Protocols from './Protocols.svelte';

  const PURPOSES: Record<string, string> = {
    placement: t`Chooses the devices for new data`,
    move: t`Moves data after the cluster has changed`,
    repair: t`Rebuilds missing shards`,
    scrub: t`Verifies all stored shards`,
    'replica-check': t`Checks that all replicas agree`,
    leaders: t`Spreads the Raft leaders over the nodes`,
    membership: t`Adds and removes replicas`,
    removal: t`Retires hardware once it is empty`,
    replacement: t`Recognises replaced disks`,
    damage: t`Queues damaged shards for repair`,
    pruning: t`Removes expired versions and history`,
    collection: t`Frees the space of deleted files`,
    sweep: t`Deletes shards of failed uploads`,
    compaction: t`Returns free space to the disks`,
    jobs: t`Runs copies, moves and restores`,
    connectors: t`Updates accounts from connectors`,
    'audit-archive': t`Archives the audit log`,
    mail: t`Sends email`,
    search: t`Keeps the search index up to date`,
    thumbnails: t`Makes small versions of images`,
    activity: t`Turns changes into notifications`,
    shares: t`Finds shares that have stopped working`,
    scanning: t`Scans stored files for viruses`,
    webhooks: t`Sends changes to webhooks`,
    backup: t`Makes the scheduled backups`,
  };
  const STATES_BY_URGENCY = ['paused', 'running', 'idle', 'silent'];

  // The overview leaves out the idle workers of other nodes.
  const cluster = resource((signal) => get<Status>('/a/skep/status', { signal }), {
    everyMs: 2000,
  });
  let chosen = $state(0);

  const isChosen = ({ node }: { node: number }) => !chosen || node === chosen;
  const amountOf = (amount: number, { unit }: Worker) =>
    unit === 'bytes' ? formatBytes(amount) : formatNumber(amount);
  const speedOf = (amount: number, worker: Worker) => `${amountOf(amount, worker)}/s`;
</script>

<Screen
  title={t`Services`}
  subtitle={t`Every node runs all of them. Pauses and limits apply to the whole cluster.`}
>
  {#snippet actions()}<div>
      <select class="select" aria-label={t`Node`} bind:value={chosen}>
        <option value={0}>
          {t`All nodes`}
        </option>{#each cluster.value?.nodes ?? [] as { id, name } (id)}<option value={id}>
            {name}
          </option>{/each}
      </select>
    </div>{/snippet}
  <Loaded resource={cluster}>
    {#snippet children(status)}
      <Protocols rows={status.protocols.filter(isChosen)} {status} />
      <Table
        label={t`Services`}
        columns={[t`Service`, t`State`, t`Queue`, t`Finished since start`, t`Speed`]}
        rows={[...Map.groupBy(status.workers.filter(isChosen), ({ name }) => name).values()]}
        menu={workerMenu}
      >
        {#snippet cells(reports)}
          {const [first] = $derived(
            reports.toSorted(
              (a, b) => STATES_BY_URGENCY.indexOf(a.state) - STATES_BY_URGENCY.indexOf(b.state),
            ),
          )}
          {const rate = $derived(sum(reports, (report) => report.rate_per_second))}
          <td class="strong">
            {first.name}<span class="detail">{PURPOSES[first.name]}</span>
            <LastError {reports} {status} />
          </td>
          <td class="nobreak">
            <State
              tone={first.state === 'paused' ? 'warn' : first.state === 'silent' ? 'bad' : 'good'}
              text={stateOf(first)}
            />
          </td>
          <td>{formatNumber(sum(reports, (report) => report.queue))}</td>
          <td>
            {amountOf(
              sum(reports, (report) => report.done),
              first,
            )}
          </td>
          <td>
            {rate ? speedOf(rate, first) : '–'}{#if first.limit_per_second}<span class="detail">
                {t`at most ${speedOf(first.limit_per_second, first)} per node`}
              </span>{/if}
          </td>
        {/snippet}
      </Table>
      <p class="small soft">
        {t`No service can be restarted alone, because a node runs them all in one process. Restart the node instead: the others take over meanwhile.`}
      </p>
    {/snippet}
  </Loaded>
</Screen>
