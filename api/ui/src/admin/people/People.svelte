<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { navigate, route } from '../../core/router.svelte';
  import type { Schema } from '../../core/schema';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import { listRoles, partyOf, PROFILES, type User } from '../../people/contacts';
  import PartyName from '../../people/PartyName.svelte';
  import Chip from '../../ui/Chip.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { undoUrl } from '../../undo/address';
  import { skep } from '../calls';
  import { asking, editing } from '../menu';
  import { listConnectors } from '../sign-in/connectors';
  import { linkEntries } from '../sign-in/linking';
  import State from '../State.svelte';
  import { DISABLED, findPeople, lastSignInOf, locksOf, PAGE_SIZE } from './accounts';
  import { canBeMailed, mailing, signingOut } from './assistance';
  import InviteDialog from './InviteDialog.svelte';
  import LeaverDialog from './LeaverDialog.svelte';
  import { canBeInvited, newcomerOf } from './newcomers';
  import OwnerlessHomes from './OwnerlessHomes.svelte';
  import PersonDialog from './PersonDialog.svelte';
  import PersonPanel from './PersonPanel.svelte';

  const group = $derived(route.query.get('group') ?? '');
  const role = $derived(route.query.get('role') ?? '');
  let search = $state('');
  let offset = $state(0);
  let chosenId = $state<string>();

  const people = liveResource((signal) => findPeople(search, offset, signal, { group, role }));
  const roles = liveResource(async (signal) => (role ? listRoles(signal) : []));
  const roleName = $derived(roles.value?.find(({ Uuid }) => Uuid === role)?.Label ?? '…');
  const connectors = liveResource(listConnectors);
  // The server reads all homes for this, so it does not follow every change of an account.
  const ownerless = resource((signal) =>
    get<Schema<'skepOwnerlessHomes'>>('/a/skep/ownerless-homes', { signal }),
  );
  const chosen = $derived(people.value?.Users.find(({ Uuid }) => Uuid === chosenId));

  $effect(() => {
    if (group || role) return () => (offset = 0);
  });

  const showAll = () => navigate('/admin/people');

  function menu(user: User) {
    const name = partyOf(user).Label;
    const of = new URLSearchParams({ user: user.Login });
    const isOther = user.Uuid !== session.user.id;
    return {
      name,
      entries: [
        editing(() => openDialog(PersonDialog, { user })),
        canBeInvited(user) && {
          label: t`Send an invitation…`,
          icon: 'mail',
          run: () => openDialog(InviteDialog, { people: [newcomerOf(user)] }),
        },
        { label: t`Access and sessions`, icon: 'eye', run: () => (chosenId = user.Uuid) },
        { label: t`Undo changes…`, icon: 'undo', run: () => navigate(undoUrl({ by: user.Login })) },
        {
          label: t`Show in the audit log`,
          icon: 'audit',
          run: () => navigate(`/admin/audit?${of}`),
        },
        isOther && canBeMailed(user) && mailing(user, 'reset-password'),
        isOther && signingOut(user),
        isOther &&
          asking({
            label: t`Reset two-step sign-in`,
            icon: 'shield',
            name,
            text: t`Their authenticator apps and recovery codes stop working, and the password alone signs them in.`,
            call: ['POST', `/a/skep/factors/remove?${of}`, {}],
            command: skep('user', 'remove-factors', user.Login),
          }),
        ...(isOther ? linkEntries(user, connectors.value?.Connectors) : []),
        isOther && {
          label: t`Hand over`,
          icon: 'move',
          danger: true,
          run: () => openDialog(LeaverDialog, { user, deletes: false }),
        },
        isOther && {
          label: t`Delete account`,
          icon: 'bin',
          danger: true,
          run: () => openDialog(LeaverDialog, { user, deletes: true }, ownerless.refresh),
        },
      ],
    };
  }

  const openImport = async () => openDialog((await import('./ImportDialog.svelte')).default, {});
</script>

<Screen title={t`People`}>
  {#snippet actions()}<button class="btn" onclick={() => openDialog(InviteDialog, {})}>
      <Icon name="mail" />{t`Invite`}
    </button><button class="btn" onclick={openImport}>
      <Icon name="upload" />{t`Import`}
    </button><button class="btn btn-main" onclick={() => openDialog(PersonDialog, {})}>
      <Icon name="person-add" />{t`New person`}
    </button>{/snippet}
  <div class="line wrap">
    <label class="search grow">
      <Icon name="filter" small /><input
        aria-label={t`Filter people`}
        placeholder={t`Filter by name or username`}
        bind:value={search}
        oninput={() => (offset = 0)}
      />
    </label>
    {#if group}<Chip
        icon="people"
        label={t`In ${group.slice(1)} and its subgroups`}
        onremove={showAll}
      />{/if}
    {#if role}<Chip icon="tag" label={t`With the role ${roleName}`} onremove={showAll} />{/if}
  </div>
  <Loaded resource={people}>
    {#snippet children({ Users, Total })}
      <Table
        label={t`People`}
        columns={[t`Name`, t`Username`, t`Profile`, t`Group`, t`Roles and teams`, t`Last sign-in`]}
        rows={Users}
        empty={search ? t`Nobody matches “${search}”.` : t`There are no members.`}
        {menu}
      >
        {#snippet cells(user)}
          <td>
            <button class="row-link line" onclick={() => openDialog(PersonDialog, { user })}>
              <PartyName party={partyOf(user)} />
            </button>
          </td>
          <td>
            {user.Login}{#if user.Attributes['skep:connector']}<span class="detail">
                {t`via ${user.Attributes['skep:connector']}`}
              </span>{/if}
          </td>
          <td>
            {PROFILES[user.Attributes.profile]}
            {#if locksOf(user).includes(DISABLED)}<State tone="warn" text={t`disabled`} />{/if}
          </td>
          <td>{user.GroupPath.slice(1)}</td>
          <td class="soft">
            {user.Roles?.filter((role) => !role.UserRole && !role.GroupRole)
              .map((role) => role.Label)
              .join(', ')}
          </td>
          <td>{lastSignInOf(user)}</td>
        {/snippet}
      </Table>
      <Pager bind:offset size={PAGE_SIZE} total={Total} />
    {/snippet}
  </Loaded>
  <OwnerlessHomes homes={ownerless} />
</Screen>
{#if chosen}{#key chosenId}<PersonPanel
      user={chosen}
      onclose={() => (chosenId = undefined)}
    />{/key}{/if}

<style>
  .search {
    flex-basis: 200px;
  }
</style>
