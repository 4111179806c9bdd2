<script lang="ts">
  import { del, get, patch, put } from '../core/api';
  import { changed, liveResource } from '../core/changes.svelte';
  import { formatList } from '../core/format';
  import { openDialog, report } from '../core/overlays.svelte';
  import { folderUrl } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import ShareDialog from '../sharing/ShareDialog.svelte';
  import Avatar from '../ui/Avatar.svelte';
  import Confirm from '../ui/Confirm.svelte';
  import Icon from '../ui/Icon.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import SidePanel from '../ui/SidePanel.svelte';
  import ContactDialog from './ContactDialog.svelte';
  import {
    isPerson,
    KIND_NAMES,
    membersOf,
    userPath,
    type Contact,
    type Role,
    type User,
  } from './contacts';
  import { invitationOf, isMailOn, sendInvitation } from './invitations';
  import PartyName from './PartyName.svelte';
  import TeamDialog from './TeamDialog.svelte';
  import VisibilityDialog from './VisibilityDialog.svelte';

  let { contact, onclose }: { contact: Contact; onclose: () => void } = $props();

  const id = $derived(contact.Uuid);
  const isTeam = $derived(contact.Kind === 'team');
  const path = $derived(isPerson(contact) ? userPath(contact.Login) : `/a/role/${id}`);
  const members = liveResource(async (signal) => (isTeam ? membersOf(id, signal) : []));
  const account = liveResource(async (signal) =>
    isPerson(contact) && (contact.Mine || session.user.admin)
      ? get<User>(path, { signal })
      : undefined,
  );
  const mail = liveResource(isMailOn);
  const isNewcomer = $derived(
    contact.Mine && mail.value && account.value?.Attributes['skep:signed_in'] === 'false',
  );
  const facts = $derived(
    Object.entries({
      [t`Username`]: contact.Login,
      [t`Email`]: contact.Email,
      [t`Group`]: contact.GroupPath.slice(1),
      [t`Owner`]: contact.Owner,
      [t`Added by`]: contact.AddedBy,
      [t`Invitation`]: account.value && invitationOf(account.value)?.text,
    }).filter(([, value]) => value),
  );

  async function showVisibility() {
    const target = path;
    const load = () => get<User | Role>(target);
    openDialog(VisibilityDialog, {
      name: contact.Label,
      seen: t`${contact.Label} in Contacts`,
      edited: t`the name`,
      isTeam,
      of: await load(),
      load,
      save: (Policies) => put(target, { Policies }),
    });
  }

  function invite() {
    const { Login } = contact;
    openDialog(Confirm, {
      title: contact.Label,
      text: contact.AwaitsInvitation
        ? t`The person who added this contact has left. Send an invitation only if you know that ${contact.Email} belongs to the contact.`
        : t`${contact.Email} gets a link at which the contact chooses a password.`,
      action: t`Invite`,
      onsubmit: () => sendInvitation(Login).then(() => changed()),
    });
  }

  function leave() {
    const target = `/a/skep/team/${id}/members`;
    openDialog(Confirm, {
      title: contact.Label,
      text: t`You lose the access that you have through this team.`,
      action: t`Leave team`,
      danger: true,
      onsubmit: () => patch(target, { Remove: [session.user.id] }).then(() => changed()),
    });
  }

  async function lossOfTeam() {
    const { Cells } = await get<Pick<Contact, 'Cells'>>(`/a/skep/team/${id}/members`);
    const names = formatList(Cells.map(({ Label }) => Label));
    return [
      t`Its members lose the access that they have through the team.`,
      ...(names ? [t`These cells use it: ${names}.`] : []),
      t`Cells that you can’t see may use it too.`,
    ].join(' ');
  }

  async function remove() {
    const target = path;
    openDialog(Confirm, {
      title: t`Delete ${contact.Label}?`,
      action: t`Delete`,
      danger: true,
      text: isTeam
        ? await lossOfTeam()
        : t`You can delete a contact until they first sign in. After that, ask an administrator.`,
      onsubmit: () => del(target).then(() => changed()),
    });
  }
</script>

<SidePanel title={contact.Label} subtitle={KIND_NAMES[contact.Kind]} {onclose}>
  <div class="line wrap">
    {#if id !== session.user.id && session.user.mayCreateCells}<button
        class="btn btn-s"
        onclick={() => openDialog(ShareDialog, { items: [], invited: contact })}
      >
        <Icon name="cell" small />{t`New cell`}
      </button>{/if}
    {#if (contact.AwaitsInvitation || isNewcomer) && contact.Email}<button
        class="btn btn-s"
        onclick={invite}
      >
        <Icon name="mail" small />{t`Invite`}
      </button>{/if}
    {#if isPerson(contact) && contact.CanEdit && id !== session.user.id}<button
        class="btn btn-s"
        onclick={() => openDialog(ContactDialog, { contact, account: account.value })}
      >
        <Icon name="edit" small />{t`Edit contact`}
      </button>{/if}
    {#if isTeam && contact.CanEdit}<button
        class="btn btn-s"
        disabled={!members.value}
        onclick={() => openDialog(TeamDialog, { team: contact, members: members.value })}
      >
        <Icon name="edit" small />{t`Edit team`}
      </button>{/if}
    {#if contact.Kind !== 'group' && (contact.Mine || session.user.admin)}<button
        class="btn btn-s"
        onclick={() => report(t`The visibility couldn’t be loaded`, showVisibility)}
      >
        <Icon name="eye" small />{t`Visibility`}
      </button>{/if}
    {#if members.value?.some(({ Uuid }) => Uuid === session.user.id)}<button
        class="btn btn-s"
        onclick={leave}
      >
        {t`Leave team`}
      </button>{/if}
    {#if contact.Mine && (isTeam || contact.CanEdit)}<button
        class="btn btn-s btn-bad"
        onclick={() => report(t`That didn't work`, remove)}
      >
        {t`Delete`}
      </button>{/if}
  </div>
  {#if facts.length}<dl class="facts">
      {#each facts as [term, value] (term)}<dt>{term}</dt>
        <dd>{value}</dd>{/each}
    </dl>{/if}
  {#if isTeam}
    <section>
      <h3>{t`Members`}</h3>
      <Loaded resource={members}>
        {#snippet children(list)}<ul class="people">
            {#each list as party (party.Uuid)}<li><PartyName {party} withLogin /></li>{:else}<li
                class="soft"
              >
                {contact.CanEdit ? t`Nobody yet.` : t`Nobody whom you can see.`}
              </li>{/each}
          </ul>{/snippet}
      </Loaded>
    </section>
  {/if}
  <section>
    <h3>{t`Shared cells`}</h3>
    <ul class="people">
      {#each contact.Cells as cell (cell.UUID)}<li>
          <Avatar name={cell.Label} kind="cell" size="m" /><a
            class="row-link"
            href={folderUrl(cell.Slug)}
          >
            {cell.Label}
          </a>
        </li>{:else}<li class="soft">{t`You have no cell in common.`}</li>{/each}
    </ul>
  </section>
</SidePanel>
