<script lang="ts">
  import { encodePath } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatList } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import { listRoles, PROFILES, type Role } from '../../people/contacts';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import { asking, editing } from '../menu';
  import { findGroups, membersUrl, type Group } from './accounts';
  import { DUTY_NAMES } from './duties';
  import GroupDialog from './GroupDialog.svelte';
  import RoleDialog from './RoleDialog.svelte';
  import RootSight from './RootSight.svelte';

  const groups = liveResource(findGroups);
  const roles = liveResource(listRoles);
  const hasCircles = $derived(
    [...(groups.value ?? []), ...(roles.value ?? [])].some(({ KeepApart }) => KeepApart),
  );

  const groupMenu = (group: Group, name = group.FullPath) => ({
    name,
    entries: [
      editing(() => openDialog(GroupDialog, { parent: group.GroupPath, group })),
      {
        label: t`New group inside`,
        icon: 'plus',
        run: () => openDialog(GroupDialog, { parent: name }),
      },
      asking({
        label: t`Delete group`,
        name,
        text: t`A group can be deleted once it is empty.`,
        call: ['DELETE', `/a/user${encodePath(name)}/`],
        command: skep('group', 'delete', name, '--yes'),
      }),
    ],
  });

  const roleMenu = (role: Role) => ({
    name: role.Label,
    entries: [
      editing(() => openDialog(RoleDialog, { role })),
      asking({
        label: t`Delete role`,
        name: role.Label,
        text: t`People lose the access that this role gives them.`,
        call: ['DELETE', `/a/role/${role.Uuid}`],
        command: skep('role', 'delete', role.Label, '--yes'),
      }),
    ],
  });
</script>

{#snippet apart(isApart?: boolean | null, seesAll?: boolean | null)}
  {#if isApart}<span class="soft small">{t`kept apart`}</span>{/if}
  {#if seesAll}<span class="soft small">{t`sees everybody`}</span>{/if}
{/snippet}

{#snippet members(href: string)}
  <td><a class="textlink" {href}>{t`Show people`}</a></td>
{/snippet}

<Screen
  title={t`Groups and roles`}
  subtitle={t`A person is in one group and can have many roles. Both can be given access to workspaces.`}
>
  {#snippet actions()}
    <button class="btn" onclick={() => openDialog(GroupDialog, { parent: '/' })}>
      <Icon name="people" />{t`New group`}
    </button>
    <button class="btn" onclick={() => openDialog(RoleDialog, {})}>
      <Icon name="tag" />{t`New role`}
    </button>
  {/snippet}
  <section class="section">
    <h2>{t`Groups`}</h2>
    <Loaded resource={groups}>
      {#snippet children(rows)}
        <Table
          label={t`Groups`}
          columns={[t`Group`, t`Members`]}
          {rows}
          menu={groupMenu}
          empty={t`There are no groups yet.`}
        >
          {#snippet cells({ FullPath: path, KeepApart, SeesEverybody })}
            {const start = $derived(path.lastIndexOf('/') + 1)}<td>
              <span class="soft">{path.slice(1, start)}</span><b class="strong">
                {path.slice(start)}
              </b>
              {@render apart(KeepApart, SeesEverybody)}
            </td>{@render members(membersUrl({ group: path }))}{/snippet}
        </Table>
      {/snippet}
    </Loaded>
  </section>
  <section class="section">
    <h2>{t`Roles`}</h2>
    <Loaded resource={roles}>
      {#snippet children(rows)}
        <Table
          label={t`Roles`}
          columns={[t`Role`, t`Duties`, t`Automatic for`, t`Order`, t`Members`]}
          {rows}
          menu={roleMenu}
          empty={t`There are no roles yet.`}
        >
          {#snippet cells(role)}<td>
              <b class="strong">{role.Label}</b>
              {@render apart(role.KeepApart, role.SeesEverybody)}
            </td><td>
              {formatList(role.Duties?.map((duty) => DUTY_NAMES[duty]) ?? []) || '–'}
            </td><td>
              {formatList(role.AutoApplies.map((profile) => PROFILES[profile] ?? profile)) || '–'}
            </td><td>
              {role.ForceOverride ? t`Overrides personal access` : t`Overrides groups`}
            </td>{@render members(membersUrl({ role: role.Uuid }))}{/snippet}
        </Table>
      {/snippet}
    </Loaded>
  </section>
  <RootSight {hasCircles} />
</Screen>
