<!-- Creates a cell from items, from a contact or from nothing, or edits an existing one. -->
<script lang="ts">
  import { messageOf, patch, put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { formatDate, formatList, plural } from '../core/format';
  import { dayOf, debounced, endOfDay, mergedFields, mergedList, toggled } from '../core/forms';
  import { report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { folderUrl, navigate } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { refreshWorkspaces } from '../core/workspaces';
  import ItemChooser from '../files/dialogs/ItemChooser.svelte';
  import { itemOfNode, kindOf, noteOf, type Item } from '../files/item';
  import { t } from '../language/language';
  import type { Party } from '../people/contacts';
  import PartyName from '../people/PartyName.svelte';
  import PartyPicker from '../people/PartyPicker.svelte';
  import Checkbox from '../ui/Checkbox.svelte';
  import Chip from '../ui/Chip.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Fold from '../ui/Fold.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import Problem from '../ui/Problem.svelte';
  import TextField from '../ui/TextField.svelte';
  import { refuseIfOver } from './expiry';
  import ForeignTeam from './ForeignTeam.svelte';
  import MemberAccess from './MemberAccess.svelte';
  import OtherAccess from './OtherAccess.svelte';
  import PathWarning from './PathWarning.svelte';
  import { grantOf, membersOf, reread, type Cell, type Member } from './shares';

  interface Props {
    items: Item[];
    cell?: Cell;
    invited?: Party;
    onclose: () => void;
  }
  let { items, cell, invited, onclose }: Props = $props();

  const owner = cell?.Owner ?? { Uuid: session.user.id, Label: session.user.name };
  const canManage = cell?.CanManage ?? true;
  const canInvite = cell?.CanInvite ?? canManage;
  const canEdit = cell?.CanEdit ?? true;
  const storedMembers = cell ? membersOf(cell).filter(({ Uuid }) => Uuid !== owner.Uuid) : [];
  const nodesOf = (roots: Item[]) => roots.map(({ id, path }) => ({ Uuid: id, Path: path }));
  const firstRoots = cell?.RootNodes.map(itemOfNode) ?? items;

  let name = $state(
    cell?.Label ?? (invited ? `${owner.Label}, ${invited.Label}` : (items[0]?.name ?? '')),
  );
  let description = $state(cell?.Description ?? '');
  let expires = $state(dayOf(cell?.AccessEnd));
  let hasChat = $state(cell?.Chat ?? true);
  let roots = $state.raw(firstRoots);
  let members = $state<Member[]>(
    invited ? [{ ...invited, canEdit: true }] : structuredClone(storedMembers),
  );
  let knowsShares = $state(!items.length);
  let isChoosing = $state(false);
  let folder = $state('');

  const ACLs = $derived(
    Object.fromEntries(members.map((member) => [member.Uuid, grantOf(member)])),
  );
  const managers = $derived(members.filter((member) => member.isManager));
  const Managers = $derived(managers.map(({ Uuid }) => Uuid));
  const editors = $derived(members.filter((member) => member.canEdit).map(({ Label }) => Label));
  const body = $derived({
    Room: {
      Uuid: cell?.Uuid,
      Label: name.trim() || t`New cell`,
      Description: description,
      RootNodes: cell && roots === firstRoots ? undefined : nodesOf(roots),
      AccessEnd: endOfDay(expires, cell?.AccessEnd),
    },
    CreateEmptyRoot: !cell && !roots.length,
    Chat: hasChat,
  });
  const withMembers = $derived({ ...body, Managers, Room: { ...body.Room, ACLs } });
  const preview = resource(async (signal) =>
    canInvite
      ? debounced<Schema<'skepCellPreview'>>('/a/skep/share/try', withMembers, signal)
      : undefined,
  );

  /** Somebody else's team is added only after the dialog has said who decides its members. */
  const awaitsTeam = $derived.by(() => {
    const { Teams = [], Refused = [] } = preview.value ?? {};
    const known = [...Teams, ...Refused].map(({ RoleId }) => RoleId);
    const isUnknown = ({ Kind, Mine, Uuid }: Member) =>
      Kind === 'team' && Mine === false && !known.includes(Uuid);
    return preview.loading && members.some(isUnknown);
  });

  async function create() {
    const created = await put<Cell>('/a/share/cell', withMembers);
    await report(t`The new cell couldn’t be opened`, () => refreshWorkspaces());
    navigate(folderUrl(created.Slug));
  }

  /**
   * Applies only what was edited here, so that a stale dialog brings no member or file back. Members
   * are removed first, in a call that their own edits cannot make fail. All else is one request,
   * because between two a new member could see a file that is being removed.
   */
  async function update() {
    let { share, headers } = await reread(cell!);
    const Remove = storedMembers
      .map(({ Uuid }) => Uuid)
      .filter((id) => share.ACLs[id] && !ACLs[id]);
    if (Remove.length) {
      await patch(`/a/skep/share/cell/${cell!.Uuid}/members`, { Remove });
      ({ share, headers } = await reread(cell!));
    }
    await put('/a/share/cell', withEdits(share), { headers });
    changed();
  }

  const changedMeanwhile = () => new Error(t`Somebody has changed this meanwhile. Open it again.`);

  function mergedMembers(latest: Cell) {
    const stored = new Map(storedMembers.map(({ Uuid, canEdit }) => [Uuid, canEdit]));
    const edited = members.filter(({ Uuid, canEdit }) => stored.get(Uuid) !== canEdit);
    if (!edited.length) return undefined;
    const now = Object.values(latest.ACLs).map(({ RoleId, Actions }) => ({ RoleId, Actions }));
    const isGone = (id: string) => stored.has(id) && !now.some(({ RoleId }) => RoleId === id);
    if (edited.some(({ Uuid }) => isGone(Uuid))) throw changedMeanwhile();
    return Object.fromEntries([...now, ...edited.map(grantOf)].map((row) => [row.RoleId, row]));
  }

  function withEdits(latest: Cell) {
    const fieldsOf = ({ Label, Description, AccessEnd, Chat }: Cell) => ({
      Label,
      Description,
      AccessEnd: Number(AccessEnd),
      Chat,
    });
    const { Label, Description, AccessEnd } = body.Room;
    const { Chat, ...fields } = mergedFields({
      shown: fieldsOf(cell!),
      edited: { Label, Description, AccessEnd, Chat: hasChat },
      latest: fieldsOf(latest),
    });
    const lists = { shown: firstRoots, edited: roots, latest: latest.RootNodes.map(itemOfNode) };
    const RootNodes = body.Room.RootNodes && nodesOf(mergedList(lists, ({ id }) => id));
    // The server takes an empty list to mean that the files stay as they are.
    if (RootNodes?.length === 0) throw changedMeanwhile();
    return {
      Room: { Uuid: latest.Uuid, ...fields, RootNodes, ACLs: mergedMembers(latest) },
      Chat,
      Managers: mergedList({ shown: cell!.Managers, edited: Managers, latest: latest.Managers }),
    };
  }

  function onsubmit() {
    refuseIfOver(expires, cell?.AccessEnd);
    return cell ? update() : create();
  }
</script>

<Dialog
  title={cell?.Label ?? t`New cell`}
  subtitle={cell
    ? undefined
    : t`A cell is a place for the files that you share with chosen people.`}
  action={!cell ? t`Create cell` : canEdit ? t`Save cell` : undefined}
  disabled={awaitsTeam ||
    (cell ? roots !== firstRoots && !roots.length : !knowsShares && roots.length > 0)}
  {onsubmit}
  values={withMembers}
  {onclose}
>
  {#if canEdit}<TextField label={t`Name`} required bind:value={name} />{/if}
  {#if roots.length || owner.Uuid === session.user.id}
    <div class="field">
      <span class="label">{t`Files`}</span>
      <div class="line wrap">
        {#each roots as root (root)}<Chip
            icon={kindOf(root)}
            label={root.name || noteOf(root, 'name') || '…'}
            onremove={canManage && roots.length > 1
              ? () => (roots = toggled(roots, root))
              : undefined}
          />{/each}
        {#if owner.Uuid === session.user.id}<button
            class="btn btn-s"
            type="button"
            aria-expanded={isChoosing}
            onclick={() => (isChoosing = !isChoosing)}
          >
            <Icon name="plus" small />{t`Add files`}
          </button>{/if}
      </div>
      {#if isChoosing}<ItemChooser
          workspaces={session.workspaces.filter(({ isCell }) => !isCell)}
          bind:folder
          bind:picked={roots}
        />{/if}
      {#if cell}<PathWarning before={firstRoots} after={roots} />{/if}
    </div>
  {/if}
  {#if roots.length}<OtherAccess
      items={roots}
      except={cell?.Uuid}
      onloaded={() => (knowsShares = true)}
    />{/if}
  <div class="field">
    <span class="label">{t`Members`}</span>
    {#if canInvite}<PartyPicker
        invitesAddresses
        except={[owner.Uuid, ...Object.keys(ACLs)]}
        onpick={(party) => members.push({ ...party, canEdit: false })}
      />{/if}
    <ul class="people">
      <li>
        <PartyName party={{ ...owner, Kind: 'person' }} /><span class="small soft">{t`Owner`}</span>
      </li>
      {#each members as member, index (member.Uuid)}
        <li>
          <PartyName party={member} withLogin />
          {#if canManage || (canInvite && !member.isManager)}
            <MemberAccess mayAppoint={canManage} bind:member={members[index]} />
            <IconButton
              icon="close"
              small
              label={t`Remove ${member.Label}`}
              onclick={() => members.splice(index, 1)}
            />
          {:else}<span class="small soft">
              {member.isManager ? t`Can manage` : member.canEdit ? t`Can edit` : t`Can view`}
            </span>{/if}
        </li>
      {/each}
    </ul>
    {#each cell?.Excluded ?? [] as { Label, Left }}<p class="small soft">
        {#if Left}{t`${Label} left this cell.`}{:else}{t`${Label} was removed from this cell.`}{/if}
      </p>{/each}
    {#each preview.value?.Teams ?? [] as team (team.RoleId)}
      <ForeignTeam {team} isTold={owner.Uuid === session.user.id} />
    {/each}
    {#each preview.value?.Refused ?? [] as { Label, Reason }}<p class="note is-warn" role="alert">
        {t`${Label} can’t be added. ${messageOf(Reason)}`}
      </p>{/each}
  </div>
  {#if canEdit}
    <Fold label={canManage ? t`Description, expiry, chat` : t`Description`}>
      <TextField label={t`Description`} bind:value={description} />
      {#if canManage}
        <TextField
          label={t`Expires`}
          type="date"
          hint={t`Choosing a later date gives the members their access back.`}
          bind:value={expires}
        />
        <Checkbox label={t`Chat`} bind:checked={hasChat} />
      {/if}
    </Fold>
  {/if}
  {#if canEdit && !canManage}<p class="small soft">
      {canInvite
        ? t`You can change the name, description and members. Ask ${owner.Label} about the rest.`
        : t`You can change the name and description. Ask ${owner.Label} about the rest.`}
    </p>{/if}
  {#if preview.error}<Problem error={preview.error} />
  {:else if preview.value}
    <Outcome icon="eye">
      <b class="strong">
        {t`${plural(preview.value.Access, 'person has', 'people have')} access to ${
          body.CreateEmptyRoot
            ? t`a new folder in your personal files`
            : plural(preview.value.Items, 'item')
        } through this cell.`}
      </b>
      {#if expires}{t`It expires on ${formatDate(body.Room.AccessEnd)}.`}{/if}
      {#if editors.length}{t`${formatList(editors)} can edit.`}{/if}
      {#if managers.length}{t`${formatList(managers.map(({ Label }) => Label))} can invite and remove members.`}{/if}
      {#if roots.length}{t`The files stay where they are.`}
        {t`Everyone keeps their existing access.`}{/if}
    </Outcome>
  {/if}
</Dialog>
