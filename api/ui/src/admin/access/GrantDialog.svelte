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
  import { listGrantPolicies } from '../policies/rules';
  import EncloseFile from './EncloseFile.svelte';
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

  function onpick(picked: Party) {
    party = picked;
    // All entries of a party have the same policy.
    policy = valuesOf(rows.filter(({ RoleID }) => RoleID === picked.Uuid)).policy ?? policy;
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
      ...(policy && canLimit ? [{ Name: 'policy', Value: policy }] : []),
    ];
    return { Actions };
  });
  const row = $derived({ RoleID: party?.Uuid ?? '', WorkspaceID: workspace.UUID, ...change });
  const calls: Call[] = $derived([['PUT', '/a/acl', { ...row, NodeID: folder.value?.id }]]);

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
  const enclose = () =>
    openDialog(EncloseFile, { workspace, file: folder.value!, row, isBlock, onmoved: onclose });
</script>

<ChangeDialog
  title={t`Access to ${workspace.Label}`}
  action={t`Save access`}
  disabled={!party || folder.loading || !!folder.error || (isBlock && !path) || hidesFile}
  {calls}
  values={[party, access, policy, path]}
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
  {#if canLimit}<SelectField
      label={t`Limit by a policy`}
      hint={t`It limits all their entries in this workspace, but not access through other groups or roles.`}
      options={{ '': t`No policy`, ...policies.value }}
      bind:value={policy}
    />{/if}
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
