<!-- A pool's placement groups. The fields below the map do what a click on a small square does. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { formatNumber } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { nameOf, stateOf, type Status } from './cluster';
  import GroupContents from './GroupContents.svelte';

  const STATES = {
    clean: t`clean`,
    moving: t`moving`,
    short: t`short of a device`,
    unreadable: t`unreadable`,
  };

  let { pool, status }: { pool: number; status: Status } = $props();

  let chosenId = $state<number>();
  let highlighted = $state('');

  const path = $derived(`/a/skep/cluster/placement/${pool}`);
  const map = resource((signal) => get<Schema<'PoolPlacement'>>(path, { signal }), {
    everyMs: 3000,
  });
  const devices = $derived(
    Object.fromEntries(
      status.devices.map(({ id, node }) => [id, t`Device ${id} of node ${nameOf(status, node)}`]),
    ),
  );
</script>

<Loaded resource={map}>
  {#snippet children({ groups })}
    {const byState = $derived(Object.groupBy(groups, ({ state }) => String(state)))}
    {const chosen = $derived(groups.find(({ id }) => id === chosenId))}
    <div class="placement" aria-hidden="true">
      {#each groups as { id, state, acting } (id)}
        <i
          role="presentation"
          class={[
            `is-${state}`,
            {
              chosen: id === chosenId,
              dimmed: highlighted && !acting.includes(Number(highlighted)),
            },
          ]}
          onclick={() => (chosenId = id)}
        ></i>
      {/each}
    </div>
    <div class="line wrap">
      {#each Object.entries(STATES) as [state, label] (state)}
        {const members = $derived(byState[state] ?? [])}
        <button
          class="btn btn-s btn-quiet"
          disabled={!members.length}
          onclick={() =>
            (chosenId = (members.find(({ id }) => id > (chosenId ?? -1)) ?? members[0]).id)}
        >
          <i class="key is-{state}"></i>{formatNumber(members.length)}
          {label}
        </button>
      {/each}
    </div>
    <div class="two form-width">
      <TextField
        label={t`Placement group`}
        type="number"
        min="0"
        max={groups.length - 1}
        bind:value={chosenId}
      />
      <SelectField
        label={t`Highlight`}
        options={{ '': t`All devices`, ...devices }}
        bind:value={highlighted}
      />
    </div>
    <div role="status">
      {#if chosen}<dl class="facts">
          <dt>{t`State`}</dt>
          <dd>{STATES[chosen.state as keyof typeof STATES]}</dd>
          <dt>{t`Epoch`}</dt>
          <dd>{chosen.epoch}</dd>
          {#each chosen.acting as id, shard}
            {const device = $derived(status.devices.find((device) => device.id === id))}
            <dt>{t`Shard ${shard + 1}`}</dt>
            <dd>{device ? `${devices[id]} · ${stateOf(device)}` : t`No device`}</dd>
          {/each}
          {#key chosenId}<GroupContents path="{path}/{chosenId}" {status} />{/key}
        </dl>{/if}
    </div>
  {/snippet}
</Loaded>

<style>
  .placement {
    display: grid;
    grid-template-columns: repeat(64, 1fr);
    gap: 2px;
    max-inline-size: 1022px;
  }
  i {
    aspect-ratio: 1;
    border-radius: 2px;
    background: var(--line-edge);
    cursor: pointer;
  }
  .key {
    inline-size: 12px;
  }
  /* Each state has its own shape, too. */
  .is-moving {
    border-radius: 50%;
    background: var(--honey);
    box-shadow: inset 0 0 0 1px var(--honey-edge);
  }
  .is-short {
    background: var(--warn-soft);
    box-shadow: inset 0 0 0 2px var(--warn);
  }
  .is-unreadable {
    background: var(--bad);
    rotate: 45deg;
    scale: 0.8;
  }
  .dimmed {
    opacity: 0.2;
  }
  .chosen {
    outline: 2px solid var(--focus);
  }
  @media (width < 640px) {
    .placement {
      grid-template-columns: repeat(32, 1fr);
    }
  }
</style>
