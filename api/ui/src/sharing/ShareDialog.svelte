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
  import { kindOf, type Item } from '../files/item';
  import { t } from '../language/language';
  import type { Party } from '../people/contacts';
  import PartyName from '../people/PartyName.svelte';
  import PartyPicker from '../people/PartyPicker.svelte';
  import Checkbox from '../ui/Checkbox.svelte';
  import Chip from '../ui/Chip.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Fold from '../ui/Fold.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import PathField from '../ui/PathField.svelte';
  import Problem from '../ui/Problem.svelte';
  import TextField from '../ui/TextField.svelte';
  import { grantOf, lastName, membersOf, reread, type Cell, type Member } from './shares';

  interface Props {
    items: Item[];
    cell?: Cell;
    invited?: Party;
    onclose: () => void;
  }
  let { items, cell, invited, onclose }: Props = $props();

  const owner = cell?.Owner ?? { Uuid: session.user.id, Label: session.user.name };
  const canManage = cell?.CanManage ?? true;
  const canEdit = cell?.CanEdit ?? true;
  const storedMembers = cell ? membersOf(cell).filter(({ Uuid }) => Uuid !== owner.Uuid) : [];
  const rootsOf = ({ RootNodes }: Cell) => RootNodes.map(({ Uuid, Path }) => ({ Uuid, Path }));
  const firstRoots: { Uuid?: string; Path: string }[] = cell
    ? rootsOf(cell)
    : items.map(({ id, path }) => ({ Uuid: id, Path: path }));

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
  let newPath = $state('');

  const ACLs = $derived(
    Object.fromEntries(members.map((member) => [member.Uuid, grantOf(member)])),
  );
  const editors = $derived(members.filter((member) => member.canEdit).map(({ Label }) => Label));
  const body = $derived({
    Room: {
      Uuid: cell?.Uuid,
      Label: name.trim() || t`New cell`,
      Description: description,
      RootNodes: cell && roots === firstRoots ? undefined : roots,
      AccessEnd: endOfDay(expires, cell?.AccessEnd),
    },
    CreateEmptyRoot: !cell && !roots.length,
    Chat: hasChat,
  });
  const withMembers = $derived({ ...body, Room: { ...body.Room, ACLs } });
  const preview = resource(async (signal) =>
    canManage
      ? debounced<Schema<'skepCellPreview'>>('/a/skep/share/try', withMembers, signal)
      : undefined,
  );

  function iconOf(path: string) {
    const isFolder = cell
      ? cell.RootNodes.some(({ Path, Type }) => Path === path && Type === 'COLLECTION')
      : items.some((item) => item.path === path && item.isFolder);
    // The kind of an item that was just added is not known.
    if (firstRoots.some(({ Path }) => Path === path))
      return kindOf({ name: lastName(path), isFolder });
  }

  function addItem() {
    roots = [...roots, { Path: newPath }];
    newPath = '';
  }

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
    const lists = { shown: firstRoots, edited: roots, latest: rootsOf(latest) };
    const RootNodes = body.Room.RootNodes && mergedList(lists, ({ Uuid, Path }) => Uuid ?? Path);
    // The server takes an empty list to mean that the files stay as they are.
    if (RootNodes?.length === 0) throw changedMeanwhile();
    return { Room: { Uuid: latest.Uuid, ...fields, RootNodes, ACLs: mergedMembers(latest) }, Chat };
  }
</script>

<Dialog
  title={cell?.Label ?? t`New cell`}
  action={!cell ? t`Create cell` : canEdit ? t`Save cell` : undefined}
  onsubmit={cell ? update : create}
  {onclose}
>
  {#if canEdit}<TextField label={t`Name`} required bind:value={name} />{/if}
  {#if roots.length}
    <div class="field">
      <span class="label">{t`Files`}</span>
      <div class="line wrap">
        {#each roots as root (root)}<Chip
            icon={iconOf(root.Path)}
            label={lastName(root.Path)}
            onremove={canManage && roots.length > 1
              ? () => (roots = toggled(roots, root))
              : undefined}
          />{/each}
      </div>
    </div>
  {/if}
  <div class="field">
    <span class="label">{t`Members`}</span>
    {#if canManage}<PartyPicker
        except={[owner.Uuid, ...Object.keys(ACLs)]}
        onpick={(party) => members.push({ ...party, canEdit: false })}
      />{/if}
    <ul class="people">
      <li>
        <PartyName party={{ ...owner, Kind: 'person' }} /><span class="small soft">{t`Owner`}</span>
      </li>
      {#each members as member, index (member.Uuid)}
        <li>
          <PartyName party={member} />
          {#if canManage}
            <select
              class="select select-quiet"
              aria-label={t`Access of ${member.Label}`}
              bind:value={member.canEdit}
            >
              <option value={false}>{t`Can view`}</option><option value={true}>
                {t`Can edit`}
              </option>
            </select>
            <IconButton
              icon="close"
              small
              label={t`Remove ${member.Label}`}
              onclick={() => members.splice(index, 1)}
            />
          {:else}<span class="small soft">{member.canEdit ? t`Can edit` : t`Can view`}</span>{/if}
        </li>
      {/each}
    </ul>
    {#each cell?.Excluded ?? [] as { Label, Left }}<p class="small soft">
        {#if Left}{t`${Label} left this cell.`}{:else}{t`${Label} was removed from this cell.`}{/if}
      </p>{/each}
    {#each preview.value?.Refused ?? [] as { Label, Reason }}<p class="note is-warn" role="alert">
        {t`${Label} can’t be added. ${messageOf(Reason)}`}
      </p>{/each}
  </div>
  {#if canEdit}
    <Fold label={canManage ? t`Description, expiry, chat, more files` : t`Description`}>
      <TextField label={t`Description`} bind:value={description} />
      {#if canManage}
        <TextField
          label={t`Expires`}
          type="date"
          hint={t`Choosing a later date gives the members their access back.`}
          bind:value={expires}
        />
        <Checkbox label={t`Chat`} bind:checked={hasChat} />
        <PathField label={t`Another file or folder`} bind:value={newPath} />
        <div>
          <button class="btn btn-s" type="button" disabled={!newPath} onclick={addItem}>
            {t`Add to the cell`}
          </button>
        </div>
      {/if}
    </Fold>
  {/if}
  {#if preview.error}<Problem error={preview.error} />
  {:else if preview.value}
    <Outcome icon="eye">
      <b class="strong">
        {t`${plural(preview.value.Access, 'person has', 'people have')} access to ${
          body.CreateEmptyRoot
            ? t`a new folder in your personal files`
            : plural(preview.value.Items, 'item')
        }.`}
      </b>
      {#if expires}{t`It expires on ${formatDate(body.Room.AccessEnd)}.`}{/if}
      {#if editors.length}{t`${formatList(editors)} can edit.`}{/if}
      {#if roots.length}{t`The files stay where they are.`}{/if}
    </Outcome>
  {/if}
</Dialog>
