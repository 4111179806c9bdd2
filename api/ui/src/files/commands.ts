// The one table of commands behind the menu, the selection bar and the keyboard.

import {
  confirm,
  copyPrivateLink,
  openDialog,
  toast,
  type MenuEntry,
} from '../core/overlays.svelte';
import { itemUrl, navigate } from '../core/router.svelte';
import { session, workspaceOf } from '../core/session.svelte';
import { t } from '../language/language';
import { askToAdd } from '../sharing/adding';
import { openLinkDialog } from '../sharing/link-dialog';
import ShareDialog from '../sharing/ShareDialog.svelte';
import { undoUrl } from '../undo/address';
import { chooseNewVersion } from '../upload/new-version';
import MoveDialog from './dialogs/MoveDialog.svelte';
import NameDialog from './dialogs/NameDialog.svelte';
import { edit, isEditable } from './editor/commands';
import { officeLabel, openInOffice } from './editor/office';
import {
  canPutInCell,
  canShare,
  deletedFrom,
  describe,
  extensionOf,
  isChangeable,
  isFavourite,
  isInEditor,
  isWithin,
  lockedBy,
  outermost,
  parentOf,
  RECYCLE_BIN,
  type Item,
} from './item';
import type { Listing } from './listing';
import * as operations from './operations';
import { downloadSelection } from './selection-download';
import * as transfer from './transfer';

export interface Command extends MenuEntry {
  when: unknown;
  /** The label in the selection bar, if the command appears there. */
  short?: string;
}

interface CommandContext {
  /** The folder that is shown. Search results and favourites have none. */
  listing?: Listing;
  open(item: Item): void;
  showPanel(tab: string): void;
}

export const isInBin = (listing?: Listing) =>
  !!listing && isWithin(listing.folder.path, `${listing.root}/${RECYCLE_BIN}`);

/** Returns the commands that apply to the items, in the groups of the menu. */
export function commandsFor(items: Item[], context: CommandContext): Command[][] {
  if (items.length === 0) return [];
  const { listing } = context;
  const groups = items[0].at
    ? [pastCommands(items), panelCommands(items, context)]
    : isInBin(listing) || items[0].deletion
      ? [binCommands(items, listing)]
      : [
          shareCommands(items),
          changeCommands(items, listing),
          panelCommands(items, context),
          [deleteCommand(items, listing)],
        ];
  return [lookCommands(items, context), ...groups].map((group) => group.filter(({ when }) => when));
}

function lookCommands(items: Item[], { listing, open }: CommandContext): Command[] {
  const [item, isOne] = [items[0], items.length === 1];
  const isEverything = !isOne && items.length === listing?.items.length && !listing.stretch;
  const inOffice = officeLabel(item) ?? '';
  return [
    { label: t`Open`, icon: 'folder', when: isOne && item.isFolder, run: () => open(item) },
    {
      label: t`Preview`,
      icon: 'eye',
      keys: 'Space',
      when: isOne && !item.isFolder,
      run: () => open(item),
    },
    { label: t`Edit`, icon: 'edit', when: isOne && isEditable(item), run: () => edit(item) },
    { label: inOffice, icon: 'edit', when: isOne && inOffice, run: () => openInOffice(item.id) },
    {
      label: t`Search in this folder`,
      icon: 'search',
      when: isOne && item.isFolder,
      run: () => navigate(`/search?${new URLSearchParams({ in: item.path, at: item.at ?? '' })}`),
    },
    {
      label: t`Show in folder`,
      short: t`Show in folder`,
      icon: 'folder',
      when: isOne && !listing && !item.deletion,
      run: () => navigate(itemUrl(item.path, item.at)),
    },
    {
      label: t`Download`,
      short: t`Download`,
      icon: 'download',
      when: true,
      run: () => downloadSelection(isEverything ? [listing.folder] : outermost(items)),
    },
  ];
}

function shareCommands(items: Item[]): Command[] {
  const [item, isOne] = [items[0], items.length === 1];
  const areShareable = items.every(canPutInCell);
  return [
    {
      label: t`Share…`,
      short: t`Share`,
      icon: 'share',
      when: areShareable,
      run: () => openDialog(ShareDialog, { items }),
    },
    { label: t`Add to a cell…`, icon: 'cell', when: areShareable, run: () => askToAdd({ items }) },
    {
      label: t`Public link…`,
      icon: 'globe',
      when: isOne && canShare(item),
      run: () => openLinkDialog({ item }),
    },
    {
      label: t`Copy link`,
      icon: 'link',
      when: isOne,
      run: () => copyPrivateLink(`${location.origin}/item/${item.id}`),
    },
  ];
}

function changeCommands(items: Item[], listing?: Listing): Command[] {
  const [item] = items;
  const canEditOne = items.length === 1 && workspaceOf(item.path)?.canEdit;
  const [areFavourites, holder] = [items.every(isFavourite), lockedBy(item)];
  const save = (name: string) => operations.rename(item, name);
  return [
    {
      label: t`Upload a new version`,
      icon: 'upload',
      when: canEditOne && !item.isFolder,
      run: () => chooseNewVersion(item),
    },
    {
      label: t`Rename`,
      icon: 'edit',
      keys: 'F2',
      when: canEditOne && canEdit(items, listing),
      run: () => openDialog(NameDialog, { title: t`Rename`, action: t`Rename`, item, save }),
    },
    {
      label: t`Move…`,
      short: t`Move`,
      icon: 'move',
      when: canEdit(items, listing),
      run: () => chooseTarget('move', items),
    },
    { label: t`Copy…`, icon: 'copy', when: true, run: () => chooseTarget('copy', items) },
    {
      label: t`Extract…`,
      icon: 'archive',
      when: items.length === 1 && !item.isFolder && extensionOf(item) === 'zip',
      run: async () =>
        openDialog((await import('../upload/extract/ExtractDialog.svelte')).default, { item }),
    },
    {
      label: areFavourites ? t`Remove from favourites` : t`Add to favourites`,
      icon: 'star',
      when: true,
      run: () => operations.setNote(items, 'bookmark', !areFavourites),
    },
    {
      label: t`Undo changes…`,
      icon: 'undo',
      when: canEditOne && item.isFolder,
      run: () => navigate(undoUrl({ path: item.path })),
    },
    {
      label: t`Lock`,
      icon: 'lock',
      when: canEditOne && !item.isFolder && !holder && !isInEditor(item),
      run: () => operations.setNote(items, 'content_lock', session.user.login),
    },
    {
      label: t`Unlock`,
      icon: 'lock',
      when:
        canEditOne &&
        (isInEditor(item) || holder === session.user.login || (holder && session.user.admin)),
      run: async () => (await import('./unlocking')).unlock(item),
    },
  ];
}

function panelCommands(items: Item[], { showPanel }: CommandContext): Command[] {
  const isOne = items.length === 1;
  return [
    {
      label: t`Versions`,
      icon: 'versions',
      when: isOne && !items[0].isFolder && !items[0].at,
      run: () => showPanel('versions'),
    },
    {
      label: t`Details and tags`,
      icon: 'info',
      keys: 'I',
      when: isOne,
      run: () => showPanel('details'),
    },
  ];
}

function deleteCommand(items: Item[], listing?: Listing): Command {
  const isFinal = ({ deletion, path }: Item) =>
    isInBin(listing) || !!deletion || !!workspaceOf(path)?.skipRecycle;
  const label = items.every(isFinal) ? t`Delete permanently` : t`Delete`;
  async function run() {
    const parts = Map.groupBy(outermost(items), isFinal);
    if (parts.has(true) && !(await confirmDeletion(parts.get(true)!))) return;
    if (parts.has(false)) await operations.recycle(parts.get(false)!);
  }
  return {
    label,
    short: label,
    icon: 'bin',
    keys: 'Del',
    danger: true,
    when: canEdit(items, listing),
    run,
  };
}

const canEdit = (items: Item[], listing?: Listing) =>
  listing?.canEdit ?? items.every((item) => item.deletion?.canEdit ?? isChangeable(item));

const binCommands = (items: Item[], listing?: Listing): Command[] => [
  {
    label: t`Restore`,
    short: t`Restore`,
    icon: 'undo',
    when: canEdit(items, listing) && items.every(deletedFrom),
    run: async () => (await import('./bin-restore')).restoreRecycled(items),
  },
  {
    label: t`Restore to…`,
    icon: 'move',
    when: canEdit(items, listing),
    run: () => chooseTarget('move', items, listing?.root ?? items[0].deletion?.root),
  },
  deleteCommand(items, listing),
];

const pastCommands = (items: Item[]): Command[] => [
  { label: t`Copy…`, icon: 'copy', when: true, run: () => chooseTarget('copy', items) },
  {
    label: t`Restore…`,
    short: t`Restore`,
    icon: 'undo',
    when: workspaceOf(items[0].path)?.canEdit,
    run: () => askToRestore(items),
  },
];

export const askToRestore = async (items: Item[], isRoot = false) =>
  openDialog((await import('./time/RestoreDialog.svelte')).default, { items, isRoot });

const chooseTarget = (verb: 'move' | 'copy', items: Item[], start = parentOf(items[0].path)) =>
  openDialog(MoveDialog, { verb, items, start });

/** Asks for a name, creates the folder and selects it. */
export function askForFolder(parent: string) {
  async function save(name: string) {
    await operations.createFolder(`${parent}/${name}`);
    navigate(itemUrl(`${parent}/${name}`), { replace: true });
  }
  openDialog(NameDialog, { title: t`New folder`, action: t`Create folder`, save });
}

/** Returns false if the person has cancelled. */
export async function confirmDeletion(items: Item[]) {
  const question = {
    title: t`Delete ${describe(items)} permanently?`,
    text: t`You won't be able to restore this from the recycle bin.`,
    action: t`Delete permanently`,
    danger: true,
  };
  const agrees = await confirm(question);
  if (agrees) await operations.deletePermanently(items);
  return agrees;
}

let clipboard: { items: Item[]; verb: 'copy' | 'move' } | undefined;

export function putOnClipboard(items: Item[], verb: 'copy' | 'move') {
  clipboard = { items, verb };
  toast(t`Open a folder and press Ctrl+V to paste ${describe(items)} there`);
}

export async function paste(folder: transfer.Target) {
  if (!clipboard) return;
  const { items, verb } = clipboard;
  const isDone = await transfer[verb](items, folder);
  if (isDone && verb === 'move') clipboard = undefined;
}
