<!-- Zones are columns, nodes are cards, and devices are vessels that fill up. -->
<script lang="ts">
  import { formatList, plural } from '../../core/format';
  import Icon from '../../ui/Icon.svelte';
  import {
    devicesOf,
    isUnreachable,
    offlineText,
    spaceOf,
    stateOf,
    type Device,
    type Overview,
  } from './cluster';

  const ROOMY_NODES_MAX = 24;
  let { overview }: { overview: Overview } = $props();

  const status = $derived(overview.status);
  const zones = $derived(Map.groupBy(status.nodes, (node) => node.zone));
  const isDense = $derived(status.nodes.length > ROOMY_NODES_MAX);
</script>

{#snippet vessel(device: Device)}
  {const { share, text } = $derived(spaceOf([device]))}
  <svg
    class={['vessel', { 'is-dead': isUnreachable(device), 'is-full': device.state === 'full' }]}
    role="img"
  >
    <title>Device {device.id}, {stateOf(device)}, {text}</title>
    {#if isUnreachable(device)}<line x2="100%" y2="100%" /><line x1="100%" y2="100%" />
    {:else}<rect class="fill" y="{100 - share * 100}%" width="100%" height="100%" /><rect
        class="edge"
        y="{100 - share * 100}%"
        width="100%"
        height="1.5"
      />{/if}
  </svg>
{/snippet}

<div class={['cluster', { 'is-dense': isDense }]}>
  {#each zones as [zone, nodes] (zone)}
    <section class="zone">
      <h2>{zone || 'No zone'} <span>{plural(nodes.length, 'node')}</span></h2>
      {#each nodes as node (node.id)}
        {const devices = $derived(devicesOf(status, node))}
        {const led = $derived(
          status.groups.filter((group) => group.leader === node.id).map((group) => group.name),
        )}
        <article
          class={['node', { 'is-dead': !node.alive }]}
          aria-label="Node {node.name}, {node.alive ? 'online' : 'offline'}"
        >
          <header>
            <b class="clip">{node.name}</b>
            {#if !node.alive}<Icon name="bad" small class="is-bad" />
            {:else if led.length}<span class="leads">
                <Icon name="crown" small label="Leads {formatList(led)}" />{#if !isDense}<span>
                    leads {led.length > 1 ? `${led.length} groups` : led[0]}
                  </span>{/if}
              </span>{/if}
            {#if !isDense}<span class="num">
                {node.alive ? spaceOf(devices).text : offlineText(node, overview.time)}
              </span>{/if}
          </header>
          <div class="vessels">
            {#each devices as device (device.id)}{@render vessel(device)}{/each}
          </div>
        </article>
      {/each}
    </section>
  {/each}
</div>
