<!-- Zones are columns, nodes are cards, and devices are vessels that fill up. -->
<script lang="ts">
  import { formatList, plural } from '../../core/format';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import { isLeaving, offlineText, spaceOf, stateOf, type Overview } from './cluster';
  import Vessels from './Vessels.svelte';

  const ROOMY_NODES_MAX = 24;
  let { overview }: { overview: Overview } = $props();

  const status = $derived(overview.status);
  const zones = $derived(Map.groupBy(status.nodes, (node) => node.zone));
  const devicesByNode = $derived(Map.groupBy(status.devices, (device) => device.node));
  const isDense = $derived(status.nodes.length > ROOMY_NODES_MAX);
</script>

<div class={['cluster', { 'is-dense': isDense }]}>
  {#each zones as [zone, nodes] (zone)}
    <section class="zone">
      <h2>{zone || t`No zone`} <span>{plural(nodes.length, 'node')}</span></h2>
      {#each nodes as node (node.id)}
        {const { name, alive } = $derived(node)}
        {const devices = $derived(devicesByNode.get(node.id) ?? [])}
        {const led = $derived(
          status.groups.filter((group) => group.leader === node.id).map((group) => group.name),
        )}
        <article
          class={['node', { 'is-dead': !node.alive }]}
          aria-label={t`Node ${name}, ${alive ? t`online` : t`offline`}`}
        >
          <header>
            <b class="clip">{node.name}</b>
            {#if !node.alive}<Icon name="bad" small class="is-bad" />
            {:else if isLeaving(node)}<span class="leads is-warn">
                <Icon name="move" small label={stateOf(node)} />{#if !isDense}<span>
                    {stateOf(node)}
                  </span>{/if}
              </span>
            {:else if led.length}<span class="leads">
                <Icon name="crown" small label={t`Leads ${formatList(led)}`} />{#if !isDense}<span>
                    {t`leads ${led.length > 1 ? plural(led.length, 'group') : led[0]}`}
                  </span>{/if}
              </span>{/if}
            {#if !isDense}<span class="num">
                {node.alive ? spaceOf(devices).text : offlineText(node, overview.time)}
              </span>{/if}
          </header>
          <Vessels {devices} />
        </article>
      {/each}
    </section>
  {/each}
</div>
