<script lang="ts">
  import { t } from '../../language/language';
  import { isUnreachable, stateOf, type Device } from './cluster';

  let { devices, targets }: { devices: Device[]; targets: Set<number> } = $props();

  // There can be hundreds of vessels, so they are drawn again only when a whole percent has changed.
  const json = $derived(
    JSON.stringify(
      devices.map(({ id, state, free_bytes, total_bytes }) => [
        id,
        state,
        Math.round(100 * (1 - free_bytes / total_bytes)) || 0,
        targets.has(id),
      ]),
    ),
  );
  const vessels: [number, string, number, boolean][] = $derived(JSON.parse(json));
</script>

<div class="vessels">
  {#each vessels as [id, state, percent, isTarget] (id)}
    <span
      class={[
        'vessel',
        { 'is-dead': isUnreachable({ state }), 'is-full': state === 'full', 'is-target': isTarget },
      ]}
      role="img"
      data-device={id}
      title={t`Device ${id}, ${isTarget ? t`receiving data` : stateOf({ state })}, ${percent}% full`}
    >
      {#if isUnreachable({ state })}<svg width="100%" height="100%">
          <line x2="100%" y2="100%" /><line x1="100%" y2="100%" />
        </svg>
      {:else}<span class="fill" style:block-size="{percent}%"></span>{/if}
    </span>
  {/each}
</div>
