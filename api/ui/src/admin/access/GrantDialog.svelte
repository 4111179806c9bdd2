<script lang="ts">
  import { messageOf } from '../../core/api';
  import { typedPath } from '../../core/item-id';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { stat } from '../../files/listing';
  import { t } from '../../language/language';
  import { listRoles, type Party } from '../../people/contacts';
  import PartyName from '../../people/PartyName.svelte';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import PathField from '../../ui/PathField.svelte';
  import Problem from '../../ui/Problem.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import EncloseFile from './EncloseFile.svelte';
  import { ASKING, listGrantPolicies, ownPolicyId, timeRule } from './grant-policies';
  import PolicyField from './PolicyField.svelte';
  import { conditionOf, emptyTimes } from './times';
  import { ACCESS, rightsOf, valuesOf, type Workspace } from './workspaces';

  interface Props {
    workspace: Workspace;
    /** The rows that are stored for this workspace. */
    rows: Schema<'idmACL'>[];
    onclose: () => void;
  }
  let { workspace, rows, onclose }: Props = $props();

  let party = $state.raw<Party>();
  let access = $state('r');
  let policy = $state('');
  let times = $state(emptyTimes());
  let path = $state('');

  const roles = resource(listRoles);
  const folder = resource(async () => (path ? stat(typedPath(path)) : undefined));
  const policies = resource(listGrantPolicies);
  const canLimit = $derived(access === 'r' || access === 'rw');

  const isBlock = $derived(access === 'deny');
  const pathHint = $derived(
    isBlock
      ? t`A block needs a folder. For the whole workspace, choose “No access”.`
      : t`Leave it empty for the whole workspace.`,
  );

  /** The present entry of the party, for the folder or else for the whole workspace. */
  const present = $derived(
    rows.filter(
      ({ RoleID, NodeID }) =>
        RoleID === party?.Uuid &&
        (folder.value ? NodeID === folder.value.id : workspace.RootUUIDs.includes(NodeID)),
    ),
  );

  /** All entries of a party have the same policy. */
  const presentPolicy = $derived(valuesOf(rows.filter((row) => row.RoleID === party?.Uuid)).policy);
  const ownPolicy = $derived(ownPolicyId(workspace, party?.Uuid ?? ''));
  const policyId = $derived(policy in ASKING ? ownPolicy : policy);

  function onpick(picked: Party) {
    const chosen = policy === presentPolicy ? '' : policy;
    party = picked;
    policy = presentPolicy ?? chosen;
    if (present.length === 0 || isBlock) return;
    const shown = rightsOf(present);
    if (shown in ACCESS) access = shown;
    policy = valuesOf(present).policy ?? '';
  }

  const change = $derived.by(() => {
    if (isBlock) return { Action: { Name: 'deny', Value: '1' } };
    const Actions = [
      { Name: 'write', Value: access === 'rw' ? '1' : '0' },
      { Name: 'read', Value: access ? '1' : '0' },
      ...(policy && canLimit ? [{ Name: 'policy', Value: policyId }] : []),
    ];
    return { Actions };
  });
  const storing = $derived.by((): Call[] => {
    if (!canLimit || !(policy in ASKING)) return [];
    const rule = timeRule(`${party?.Label} · ${workspace.Label}`, conditionOf(policy, times));
    const group = { Uuid: ownPolicy, Name: ASKING[policy], ResourceGroup: 'acl', Policies: [rule] };
    return [['PUT', '/a/policy', group]];
  });
  const dropping: Call[] = $derived(
    canLimit && presentPolicy === ownPolicy && policyId !== ownPolicy
      ? [['DELETE', `/a/policy/${ownPolicy}`]]
      : [],
  );
  const row = $derived({ RoleID: party?.Uuid ?? '', WorkspaceID: workspace.UUID, ...change });
  const calls: Call[] = $derived([
    ...storing,
    ['PUT', '/a/acl', { ...row, NodeID: folder.value?.id }],
    ...dropping,
  ]);

  /** A policy on the party's entry for the whole workspace limits more than one file. */
  const hasWholeEntry = $derived(
    rows.some(
      ({ RoleID, NodeID }) => RoleID === party?.Uuid && workspace.RootUUIDs.includes(NodeID),
    ),
  );
  const hidesFile = $derived(
    folder.value?.isFolder === false &&
      !folder.error &&
      (!canLimit || (!!policy && !hasWholeEntry)),
  );
  function enclose({ currentTarget }: { currentTarget: HTMLButtonElement }) {
    if (!currentTarget.form!.reportValidity()) return;
    const file = folder.value!;
    openDialog(EncloseFile, { workspace, file, row, storing, isBlock, onmoved: onclose });
  }
</script>

<ChangeDialog
  title={t`Access to ${workspace.Label}`}
  action={t`Save access`}
  disabled={!party || folder.loading || !!folder.error || (isBlock && !path) || hidesFile}
  {calls}
  values={[party, access, policy, times, path]}
  {onclose}
>
  <PartyPicker
    label={t`Choose a person, group or role`}
    extra={roles.value?.map((role) => ({ ...role, Kind: 'role' }))}
    {onpick}
  />
  {#if party}<div class="line"><PartyName {party} withLogin /></div>{/if}
  <SelectField
    label={t`Access`}
    options={{ ...ACCESS, deny: t`Blocked, also in cells and other workspaces` }}
    bind:value={access}
  />
  <PathField
    label={t`Only in this folder`}
    hint={folder.error ? messageOf(folder.error) : pathHint}
    bind:value={path}
  />
  {#if canLimit}
    <PolicyField
      groups={policies.value ?? []}
      present={presentPolicy}
      bind:value={policy}
      bind:times
    />
  {/if}
  {#if hidesFile}
    <p class="note is-warn" role="status">
      {t`A single file can’t be closed, because the copies that programs write beside it would stay open.`}
    </p>
    <div>
      <button class="btn" type="button" disabled={!party || folder.loading} onclick={enclose}>
        {t`Move into a closed folder`}
      </button>
    </div>
  {/if}
  <Problem error={policies.error} />
</ChangeDialog>
