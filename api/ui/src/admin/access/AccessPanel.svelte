<script lang="ts">
  import { query } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { openDialog } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import SubjectName from '../../people/SubjectName.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Problem from '../../ui/Problem.svelte';
  import SidePanel from '../../ui/SidePanel.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import ItemPath from '../ItemPath.svelte';
  import { listClosedPaths } from './closed-paths';
  import ClosedPaths from './ClosedPaths.svelte';
  import ClosePath from './ClosePath.svelte';
  import { listGrantPolicies, ownPolicyId, valuesText } from './grant-policies';
  import {
    ACCESS,
    defaultAccessIn,
    rightsOf,
    settingsOf,
    valuesOf,
    type Workspace,
  } from './workspaces';

  type Row = Schema<'idmACL'>;
  let { workspace, onclose }: { workspace: Workspace; onclose: () => void } = $props();

  const isInner = (row: Row) => !row.WorkspaceID || !workspace.RootUUIDs.includes(row.NodeID);
  const groups = (rows: Row[], keyOf: (row: Row) => unknown[]) => [
    ...Map.groupBy(rows, (row) => keyOf(row).join()).values(),
  ];

  /** Returns true if the rows give the same access to every root of the workspace. */
  const isWhole = (rows: Row[]) =>
    !rows.some(isInner) &&
    groups(rows, ({ Action }) => [Action.Name, Action.Value]).every(
      (alike) =>
        alike.length === workspace.RootUUIDs.length &&
        workspace.RootUUIDs.every((root) => alike.some((row) => row.NodeID === root)),
    );

  /** The rows of each role and folder. Blocks belong to no workspace, so all of them are listed. */
  const grants = liveResource(async (signal) => {
    const Queries = [
      {
        WorkspaceIDs: [workspace.UUID],
        Actions: ['read', 'write', 'policy'].map((Name) => ({ Name })),
      },
      { Actions: [{ Name: 'deny' }] },
    ];
    const wanted = { Queries, WithDeletedPaths: true };
    const found = await query<Schema<'restACLCollection'>>('/a/acl', wanted, { signal });
    return {
      list: groups(found.ACLs, (row) => [row.WorkspaceID, row.RoleID, isInner(row) && row.NodeID]),
      deleted: Map.groupBy(found.DeletedPaths ?? [], (it) => it.NodeID),
    };
  });

  const policies = liveResource(listGrantPolicies);
  const closed = liveResource((signal) => listClosedPaths(workspace, signal));

  const policyOf = (rows: Row[]) =>
    policies.value?.find(({ Uuid }) => Uuid === valuesOf(rows).policy);

  function accessOf(rows: Row[]) {
    const { read, write, deny, policy } = valuesOf(rows);
    if (deny) return t`Blocked in every workspace`;
    const level = ACCESS[rightsOf(rows)] ?? t`Can only upload`;
    if (!policy) return level;
    const limit = t`Limited by the policy “${policyOf(rows)?.Name ?? policy}”`;
    return read || write ? `${level} · ${limit}` : limit;
  }

  const setAccess = async () =>
    openDialog((await import('./GrantDialog.svelte')).default, {
      workspace,
      rows: grants.value!.list.flat().filter(({ WorkspaceID }) => WorkspaceID),
    });

  function remove(rows: Row[]) {
    const ofEachRoot = new Map(rows.map((row) => [row.NodeID, row]));
    const calls = [...ofEachRoot.values()].map(({ RoleID, WorkspaceID, NodeID }): Call => [
      'POST',
      '/a/acl/bulk/delete',
      { RoleID, WorkspaceID, NodeID, Action: WorkspaceID ? undefined : { Name: 'deny' } },
    ]);
    const own = ownPolicyId(workspace, rows[0].RoleID);
    const limited = grants.value!.list.filter((entry) => valuesOf(entry).policy === own);
    if (limited.length === 1 && policyOf(rows)?.Uuid === own)
      calls.push(['DELETE', `/a/policy/${own}`]);
    openDialog(ChangeDialog, {
      title: t`Remove this entry?`,
      text: t`The access of their other groups and roles applies again.`,
      action: t`Remove entry`,
      calls,
    });
  }
</script>

<SidePanel
  title={t`Access to ${workspace.Label}`}
  subtitle={t`All colleagues: ${defaultAccessIn(workspace)[settingsOf(workspace).DEFAULT_RIGHTS]}`}
  {onclose}
>
  <div>
    <button class="btn" disabled={!grants.value} onclick={setAccess}>
      <Icon name="person-add" />{t`Set access`}
    </button>
  </div>
  <Loaded resource={grants}>
    {#snippet children({ list, deleted })}
      <ul class="people">
        {#each list as rows (rows[0].ID)}
          {const [row] = $derived(rows)}
          {const values = $derived(valuesText(policyOf(rows)))}
          <li>
            <span class="grow">
              <SubjectName subject="role:{row.RoleID}" />
              {#if isWhole(rows)}
                <span class="detail">{accessOf(rows)}</span>
              {:else}
                {#each groups(rows, (row) => [row.NodeID]) as part (part[0].NodeID)}
                  {const name = $derived(
                    workspace.RootNames[workspace.RootUUIDs.indexOf(part[0].NodeID)],
                  )}
                  <span class="detail">
                    {accessOf(part)}: {#if name}<bdi>{name}</bdi>{:else}<ItemPath
                        id={part[0].NodeID}
                        deletedFrom={deleted.get(part[0].NodeID)?.map((it) => it.Path)}
                      />{/if}
                  </span>
                {/each}
              {/if}
              {#if values}<span class="detail">{values}</span>{/if}
              {#if row.Action.Name === 'deny' && closed.value}<ClosePath
                  {workspace}
                  block={row}
                  closed={closed.value}
                />{/if}
            </span>
            <IconButton
              icon="close"
              small
              label={t`Remove this entry`}
              onclick={() => remove(rows)}
            />
          </li>
        {/each}
      </ul>
    {/snippet}
  </Loaded>
  <Problem error={closed.error} retry={closed.refresh} />
  {#if closed.value?.length}<ClosedPaths closed={closed.value} />{/if}
  <p class="small faint">
    {t`A person’s own entry overrides their roles, and roles override groups. A block overrides everything.`}
  </p>
</SidePanel>
