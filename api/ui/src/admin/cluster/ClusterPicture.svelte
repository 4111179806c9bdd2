<!-- Zones are columns, nodes are cards, and devices are vessels that fill up. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { formatList, plural } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import { isLeaving, offlineText, spaceOf, stateOf, type Overview } from './cluster';
  import Vessels from './Vessels.svelte';

  const ROOMY_NODES_MAX = 24;
  let { overview }: { overview: Overview } = $props();

  const status = $derived(overview.status);
  const zones = $derived(Map.groupBy(status.nodes, (node) => node.zone));
  const devicesByNode = $derived(Map.groupBy(status.devices, (device) => device.node));
  const targets = $derived(new Set(status.transfers.targets));
  const isDense = $derived(status.nodes.length > ROOMY_NODES_MAX);

  // Pointing at a device marks the nodes that share a placement group with it.
  let pointed = $state(0);
  let isInside = $state(false);
  const pools = $derived(status.pools.map(({ id }) => id).join());
  const placements = resource(async (signal) => {
    const load = (id: string) =>
      get<Schema<'PoolPlacement'>>(`/a/skep/cluster/placement/${id}`, { signal });
    return isInside
      ? (await Promise.all(pools.split(',').map(load))).flatMap(({ groups }) => groups)
      : [];
  });
  const partners = $derived(
    new Set(placements.value?.flatMap(({ acting }) => (acting.includes(pointed) ? acting : []))),
  );

  function point({ target }: PointerEvent) {
    pointed = Number((target as Element).closest<HTMLElement>('.vessel')?.dataset.device);
    isInside ||= pointed > 0;
  }
</script>

<div
  class={['cluster', { 'is-dense': isDense }]}
  role="presentation"
  onpointerover={point}
  onpointerleave={() => (isInside = false)}
>
  {#each zones as [zone, nodes] (zone)}
    <section class="zone">
      <h2>{zone ? t`Zone ${zone}` : t`No zone`} <span>{plural(nodes.length, 'node')}</span></h2>
      {#each nodes as node (node.id)}
        {const { name, alive } = $derived(node)}
        {const devices = $derived(devicesByNode.get(node.id) ?? [])}
        {const led = $derived(
          status.groups.filter((group) => group.leader === node.id).map((group) => group.name),
        )}
        <article
          class={[
            'node',
            {
              'is-dead': !node.alive,
              'is-partner': partners.size && devices.some(({ id }) => partners.has(id)),
            },
          ]}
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
            {:else if led.length}<span class="leads" title={t`Leads ${formatList(led)}`}>
                <Icon name="crown" small label={t`Leads ${formatList(led)}`} />{#if !isDense}<span
                    class="clip"
                  >
                    {t`leads ${led.length > 1 ? plural(led.length, 'group') : led[0]}`}
                  </span>{/if}
              </span>{/if}
            {#if !isDense}<span class="num">
                {node.alive ? spaceOf(devices).text : offlineText(node, overview.time)}
              </span>{/if}
          </header>
          <Vessels {devices} {targets} />
        </article>
      {/each}
    </section>
  {/each}
</div>

<style>
  .is-partner {
    outline: 2px solid var(--honey-edge);
  }
</style>
