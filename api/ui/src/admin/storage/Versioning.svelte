<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatList } from '../../core/format';
  import { randomUuid } from '../../core/forms';
  import { openDialog } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { useCluster } from '../cluster/cluster';
  import { asking, editing } from '../menu';
  import State from '../State.svelte';
  import OldVersions from './OldVersions.svelte';
  import PeriodRail from './PeriodRail.svelte';
  import {
    AFTER_DELETION,
    listPolicies,
    pausingRemoval,
    policyPath,
    type Policy,
  } from './versioning';
  import VersioningDialog from './VersioningDialog.svelte';

  const cluster = useCluster();
  const loaded = liveResource(async (signal) => ({
    policies: await listPolicies(signal),
    datasources: (await get<Schema<'restDataSourceCollection'>>('/a/config/datasource', { signal }))
      .DataSources,
  }));

  const isWorkerPaused = $derived(
    cluster.value?.status.workers.some(
      ({ name, state }) => name === 'pruning' && state === 'paused',
    ),
  );
  const usersOf = ({ Uuid }: Policy) =>
    loaded
      .value!.datasources.filter((row) => row.VersioningPolicyName === Uuid)
      .map(({ Name }) => Name);
  const edit = (policy: Policy) =>
    openDialog(VersioningDialog, {
      policy,
      users: usersOf(policy),
      datasources: loaded.value!.datasources.map(({ Name }) => Name),
    });
  const copy = (policy: Policy) =>
    edit({ ...policy, Uuid: randomUuid(), Name: '', Description: '', BuiltIn: false });

  const menu = (policy: Policy) => ({
    name: policy.Name,
    entries: [
      !policy.BuiltIn && editing(() => edit(policy)),
      { label: t`Copy and edit`, icon: 'copy', run: () => copy(policy) },
      !policy.BuiltIn &&
        asking({
          label: t`Delete policy`,
          name: policy.Name,
          text: t`A policy can be deleted once no datasource uses it.`,
          call: ['DELETE', policyPath(policy)],
        }),
    ],
  });
</script>

<Screen
  title={t`Versioning`}
  subtitle={t`A policy says how many old versions are kept as they age.`}
>
  {#snippet actions()}<button
      class="btn btn-main"
      disabled={!loaded.value}
      onclick={() => copy(loaded.value!.policies[0])}
    >
      <Icon name="plus" />{t`New policy`}
    </button>{/snippet}
  <Loaded resource={loaded}>
    {#snippet children({ policies })}
      <Table
        label={t`Versioning policies`}
        columns={[t`Policy`, t`Versions kept, by age`, t`After deletion`, t`Used by`]}
        rows={policies}
        {menu}
      >
        {#snippet cells(policy)}
          <td class="strong">
            {policy.Name}{#if policy.BuiltIn}<span class="detail">{t`built in`}</span>{/if}
          </td>
          <td><PeriodRail periods={policy.KeepPeriods} /></td><td>
            {AFTER_DELETION[policy.NodeDeletedStrategy]}
          </td><td>{formatList(usersOf(policy)) || '–'}</td>
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
  {#if cluster.value}<section class="section">
      <h2>{t`Removing old versions`}</h2>
      <Table
        label={t`Removing old versions`}
        columns={[t`Datasource`, t`Size`, t`State`]}
        rows={cluster.value.status.datasources}
        menu={(row) => ({ name: t`the datasource ${row.name}`, entries: [pausingRemoval(row)] })}
      >
        {#snippet cells(row)}
          <td class="strong">{row.name}</td><td><OldVersions {row} /></td>
          <td>
            {#if row.pruning_paused || isWorkerPaused}<State
                tone="warn"
                text={t`paused`}
              />{:else}<State tone="good" text={t`automatic`} />{/if}
          </td>
        {/snippet}
      </Table>
    </section>{/if}
</Screen>
