<!-- The list of people, with only what a help desk may see and do. -->
<script lang="ts">
  import { liveResource } from '../../core/changes.svelte';
  import { formatBytes } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import { partyOf, userPath, type User } from '../../people/contacts';
  import { isMailOn } from '../../people/invitations';
  import PartyName from '../../people/PartyName.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { asking } from '../menu';
  import State from '../State.svelte';
  import { DISABLED, findPeople, lastSignInOf, locksOf, PAGE_SIZE } from './accounts';
  import { canBeMailed, mailing, signingOut } from './assistance';
  import { canBeInvited } from './newcomers';
  import QuotaDialog from './QuotaDialog.svelte';

  let search = $state('');
  let offset = $state(0);

  const people = liveResource((signal) => findPeople(search, offset, signal));
  const mail = resource(isMailOn);

  function menu(user: User) {
    const name = partyOf(user).Label;
    if (!user.CanHelp) return { name, entries: [] };
    const isEnabled = !locksOf(user).includes(DISABLED);
    const canMail = !!mail.value && canBeMailed(user);
    const locks = JSON.stringify([...locksOf(user), DISABLED]);
    return {
      name,
      entries: [
        canMail && mailing(user, canBeInvited(user) ? 'invite' : 'reset-password'),
        { label: t`Set quota…`, icon: 'edit', run: () => openDialog(QuotaDialog, { user }) },
        isEnabled && signingOut(user),
        isEnabled &&
          asking({
            label: t`Disable account`,
            icon: 'lock',
            name,
            text: t`Their sessions, tokens, links and external users stop working at once. Only an administrator can enable the account again.`,
            call: ['PUT', userPath(user.Login), { Uuid: user.Uuid, Attributes: { locks } }],
          }),
      ],
    };
  }
</script>

<Screen
  title={t`People`}
  subtitle={t`Only an administrator can create or enable an account, or change its address.`}
>
  {#if mail.value === false}<p class="note">
      <Icon name="mail" />{t`Email is off, so you can’t send invitations or password resets.`}
    </p>{/if}
  <label class="search">
    <Icon name="filter" small /><input
      aria-label={t`Filter people`}
      placeholder={t`Filter by name or username`}
      bind:value={search}
      oninput={() => (offset = 0)}
    />
  </label>
  <Loaded resource={people}>
    {#snippet children({ Users, Total })}
      <Table
        label={t`People`}
        columns={[t`Name`, t`Username`, t`Email`, t`Quota`, t`Last sign-in`]}
        rows={Users}
        empty={t`Nobody matches “${search}”.`}
        {menu}
      >
        {#snippet cells(user: User)}
          {const connector = $derived(user.Attributes['skep:connector'])}
          {const quota = $derived(Number(user.Attributes['skep:quota_bytes']))}
          <td><span class="line"><PartyName party={partyOf(user)} /></span></td>
          <td>
            {user.Login}
            {#if locksOf(user).includes(DISABLED)}<State tone="warn" text={t`disabled`} />{/if}
            {#if connector}<span class="detail">{t`via ${connector}`}</span>{/if}
            {#if !user.CanHelp}<span class="detail">{t`Only an administrator can help`}</span>{/if}
          </td>
          <td>
            {user.Attributes.email || '–'}
            {#if user.Attributes['skep:email_unconfirmed']}<span class="detail">
                {t`not confirmed`}
              </span>{/if}
          </td>
          <td>{user.CanHelp ? (quota ? formatBytes(quota) : t`No limit`) : '–'}</td>
          <td>{user.CanHelp ? lastSignInOf(user) : '–'}</td>
        {/snippet}
      </Table>
      <Pager bind:offset size={PAGE_SIZE} total={Total} />
    {/snippet}
  </Loaded>
</Screen>
