<script lang="ts">
  import { messageOf } from '../../core/api';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { nameOf, useCluster } from '../cluster/cluster';
  import State from '../State.svelte';

  const PURPOSES: Record<string, string> = {
    addresses: 'Follows the addresses of the other nodes',
    'boot registration': 'Registers this process with the cluster',
    freshness: 'Checks that the metadata can be read',
    'certificate renewal': 'Renews the node’s certificate',
    'metrics upkeep': 'Updates the metrics',
    'cluster map': 'Follows nodes, devices and pools',
    'device health': 'Asks every node about its devices',
    damage: 'Queues damaged shards for repair',
    'device events': 'Handles reports from the local devices',
    repair: 'Rebuilds missing shards',
    collection: 'Frees the space of deleted files',
    sweep: 'Deletes shards of failed uploads',
    'silent shards': 'Finds chunks on offline and lost devices',
    placement: 'Chooses the devices for new data',
    'replica comparison': 'Checks that all replicas agree',
    jobs: 'Runs copies, moves and restores',
  };
  const cluster = useCluster();
</script>

<Screen
  title="Services"
  subtitle="Every node runs all services. If one of them crashes, its node stops and the others take over."
>
  <Loaded resource={cluster}>
    {#snippet children({ status, readiness, tasks })}
      <h2>
        Node {nameOf(status, status.answered_by)}
        {readiness.ready ? 'is' : 'isn’t'} ready for requests
      </h2>
      {#each readiness.reasons as reason}<p class="note is-warn">{messageOf(reason)}</p>{/each}
      <Table label="Services" columns={['Service', 'Purpose', 'State']} rows={tasks.toSorted()}>
        {#snippet cells(task)}<td class="strong">{task}</td><td class="soft">
            {PURPOSES[task]}
          </td><td><State tone="good" text="running" /></td>{/snippet}
      </Table>
      <p class="line wrap">
        {#each status.nodes.filter(({ id, alive }) => alive && id !== status.answered_by) as node (node.id)}<a
            class="btn btn-s"
            href="{node.api}/admin/services"
          >
            Open node {node.name}
          </a>{/each}
      </p>
    {/snippet}
  </Loaded>
</Screen>
