<script lang="ts">
  import { formatTime, plural } from '../../core/format';
  import { isTyping, openDialog } from '../../core/overlays.svelte';
  import { currentNode, watchOf } from '../../core/nodes.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import DatasourceTable from '../storage/DatasourceTable.svelte';
  import AddNodeDialog from './AddNodeDialog.svelte';
  import Causes from './Causes.svelte';
  import { useCluster } from './cluster';
  import ClusterPicture from './ClusterPicture.svelte';
  import DeviceTable from './DeviceTable.svelte';
  import Figures from './Figures.svelte';
  import FirstSteps from './FirstSteps.svelte';
  import { consequenceOf, headlineOf } from './headline';

  const OVERDUE_MS = 6000;
  const cluster = useCluster();
  let asTable = $state(false);
  let isOverdue = $state(false);
  const isStale = $derived(cluster.error || isOverdue);

  // A request is retried for half a minute before it fails. Don't claim health for that long.
  $effect(() => {
    isOverdue = false;
    if (!cluster.loading) return;
    let timer = setTimeout(() => {
      // The time that a slow line takes says nothing about the cluster.
      timer = setTimeout(() => (isOverdue = true), 2 * watchOf(currentNode()).delayMs);
    }, OVERDUE_MS);
    return () => clearTimeout(timer);
  });
</script>

<svelte:window
  onkeydown={(event) => {
    if (event.key === 'v' && !event.ctrlKey && !event.metaKey && !isTyping(event))
      asTable = !asTable;
  }}
/>

<main class="scroll page">
  <Loaded resource={cluster}>
    {#snippet children(overview)}
      {const { status } = $derived(overview)}
      {const { tone, title } = $derived(
        isStale ? { tone: 'bad', title: t`The cluster doesn’t respond.` } : headlineOf(overview),
      )}
      <header class="headline">
        <Icon name={tone} class="is-{tone}" />
        <div class="grow">
          <h1 aria-live="polite">{title}</h1>
          <p>
            {#if isStale}{t`This was its state at ${formatTime(overview.time)}.`}
              <code class="mono">skep status</code>
              {t`on a node works even without a quorum.`}
            {:else}<b>{consequenceOf(overview)}</b>
              {t`${status.nodes.filter((node) => node.alive).length} of ${plural(
                status.nodes.length,
                'node is',
                'nodes are',
              )} online.`}{/if}
          </p>
        </div>
        {#if tone === 'bad'}<a class="btn" href="/admin/nodes">{t`Open nodes`}</a>
        {:else}<button class="btn" onclick={() => openDialog(AddNodeDialog, {})}>
            <Icon name="plus" />{t`Add a node`}
          </button>{/if}
      </header>
      <Causes {overview} />
      {#if tone !== 'bad'}<FirstSteps {overview} />{/if}
      {#if asTable}<DeviceTable {status} />{:else}<ClusterPicture {overview} />{/if}
      <div class="legend">
        <span>
          <svg class="key" aria-hidden="true">
            <rect class="fill" y="50%" width="100%" height="50%" /><rect
              class="edge"
              y="50%"
              width="100%"
              height="1.5"
            />
          </svg>{t`used disk space`}
        </span>
        {#if status.transfers.targets.length}<span>
            <span class="key stripes"></span>{t`receiving data`}
          </span>{/if}
        <span class="line grow"><Icon name="crown" small />{t`leads a Raft group`}</span>
        <span class="pair">
          <IconButton
            icon="cluster"
            label={t`As a picture`}
            aria-pressed={!asTable}
            onclick={() => (asTable = false)}
          />
          <IconButton
            icon="list"
            label={t`As a table`}
            aria-pressed={asTable}
            onclick={() => (asTable = true)}
          />
        </span>
      </div>
      <Figures {overview} />
      <section class="section">
        <h2>{t`Datasources`}</h2>
        <DatasourceTable {status} />
      </section>
    {/snippet}
  </Loaded>
</main>
