<script lang="ts">
  import { messageOf } from '../../core/api';
  import { idAt } from '../../core/item-id';
  import { resource } from '../../core/resource.svelte';
  import { listRoles, type Party } from '../../people/contacts';
  import PartyName from '../../people/PartyName.svelte';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import PathField from '../../ui/PathField.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { ACCESS, type Workspace } from './workspaces';

  let { workspace, onclose }: { workspace: Workspace; onclose: () => void } = $props();

  let party = $state.raw<Party>();
  let access = $state('r');
  let path = $state('');

  const roles = resource(listRoles);
  const folder = resource(async () => path && idAt(path));
  const actions = $derived(
    access === 'deny' ? { deny: true } : { write: access === 'rw', read: access !== '' },
  );
  const calls = $derived(
    Object.entries(actions).map(([Name, isOn]): Call => [
      'PUT',
      '/a/acl',
      {
        RoleID: party?.Uuid,
        WorkspaceID: workspace.UUID,
        NodeID: folder.value,
        Action: { Name, Value: isOn ? '1' : '0' },
      },
    ]),
  );
</script>

<ChangeDialog
  title="Access to {workspace.Label}"
  action="Save access"
  disabled={!party || folder.loading || !!folder.error}
  {calls}
  {onclose}
>
  <PartyPicker
    label="Choose a person, group or role"
    extra={roles.value?.map((role) => ({ ...role, Kind: 'role' }))}
    onpick={(picked) => (party = picked)}
  />
  {#if party}<div class="line"><PartyName {party} /></div>{/if}
  <SelectField
    label="Access"
    options={{ ...ACCESS, deny: 'Blocked, also in cells and other workspaces' }}
    bind:value={access}
  />
  <PathField
    label="Only in this folder"
    hint={folder.error ? messageOf(folder.error) : 'Leave it empty for the whole workspace.'}
    bind:value={path}
  />
</ChangeDialog>
