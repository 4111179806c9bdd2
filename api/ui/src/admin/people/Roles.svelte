<script lang="ts">
  import { encodePath } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatList } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { listRoles, PROFILES, type Role } from '../../people/contacts';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import { asking, editing } from '../menu';
  import { listGroups } from './accounts';
  import GroupDialog from './GroupDialog.svelte';
  import RoleDialog from './RoleDialog.svelte';

  const groups = liveResource(listGroups);
  const roles = liveResource(listRoles);

  const groupMenu = (name: string) => ({
    name,
    entries: [
      {
        label: 'New group inside',
        icon: 'plus',
        run: () => openDialog(GroupDialog, { parent: name }),
      },
      asking({
        label: 'Delete group',
        name,
        text: 'A group can be deleted once it is empty.',
        call: ['DELETE', `/a/user${encodePath(name)}/`],
        command: skep('group', 'delete', name),
      }),
    ],
  });

  const roleMenu = (role: Role) => ({
    name: role.Label,
    entries: [
      editing(() => openDialog(RoleDialog, { role })),
      asking({
        label: 'Delete role',
        name: role.Label,
        text: 'People lose the access that this role gives them.',
        call: ['DELETE', `/a/role/${role.Uuid}`],
        command: skep('role', 'delete', role.Label),
      }),
    ],
  });
</script>

<Screen
  title="Groups and roles"
  subtitle="A person is in one group and can have many roles. Both can be given access to workspaces."
>
  {#snippet actions()}
    <button class="btn" onclick={() => openDialog(GroupDialog, { parent: '/' })}>
      <Icon name="people" />New group
    </button>
    <button class="btn" onclick={() => openDialog(RoleDialog, {})}>
      <Icon name="tag" />New role
    </button>
  {/snippet}
  <section class="section">
    <h2>Groups</h2>
    <Loaded resource={groups}>
      {#snippet children(rows)}
        <Table
          label="Groups"
          columns={['Group']}
          {rows}
          menu={groupMenu}
          empty="There are no groups yet."
        >
          {#snippet cells(path)}{const start = $derived(path.lastIndexOf('/') + 1)}<td>
              <span class="soft">{path.slice(1, start)}</span><b class="strong">
                {path.slice(start)}
              </b>
            </td>{/snippet}
        </Table>
      {/snippet}
    </Loaded>
  </section>
  <section class="section">
    <h2>Roles</h2>
    <Loaded resource={roles}>
      {#snippet children(rows)}
        <Table
          label="Roles"
          columns={['Role', 'Automatic for', 'Order']}
          {rows}
          menu={roleMenu}
          empty="There are no roles yet."
        >
          {#snippet cells(role)}<td class="strong">{role.Label}</td><td>
              {formatList(role.AutoApplies.map((profile) => PROFILES[profile] ?? profile)) || '–'}
            </td><td>
              {role.ForceOverride ? 'Overrides personal access' : 'Overrides groups'}
            </td>{/snippet}
        </Table>
      {/snippet}
    </Loaded>
  </section>
</Screen>
