// The ways into the office editor, which gets a tab of its own.

import { post } from '../../core/api';
import { openDialog } from '../../core/overlays.svelte';
import type { Schema } from '../../core/schema';
import { session, workspaceOf } from '../../core/session.svelte';
import { t } from '../../language/language';
import { changed } from '../changes';
import NameDialog from '../dialogs/NameDialog.svelte';
import { extensionOf, kindOf, RECYCLE_BIN, type Item } from '../item';
import { isEditable, isOvertaken } from './commands';

const isEdited = (extension: string) => session.office?.Edited.includes(extension);

/** Returns the label of the command that opens an item, unless the editor cannot open it. */
export function officeLabel(item: Item) {
  const extension = extensionOf(item);
  if (!isEdited(extension) && !session.office?.Viewed.includes(extension)) return;
  if (['folder', 'image'].includes(kindOf(item)) || item.at || item.version) return;
  if (item.path.includes(`/${RECYCLE_BIN}/`)) return;
  // For a plain text, "Edit" means the page's own editor.
  const edits = isEdited(extension) && workspaceOf(item.path)?.canEdit && !isEditable(item);
  return edits ? t`Edit` : t`Open in the editor`;
}

/** Returns true for the formats that only the editor can show. */
export const needsOffice = (item: Item) =>
  /^(doc|xls|pptx?|odp)$/.test(extensionOf(item)) && !!officeLabel(item);

/** An editor locks a file as soon as it may write, so a click only views it. */
export function openInOffice(id: string, query: '' | '?view' = '') {
  const url = `/_/office/${id}${query}`;
  if (!open(url)) location.assign(url);
}

/** Returns the entries of the "New" menu. */
export const blankDocuments = (parent: string) =>
  [
    { label: t`New document`, icon: 'text', extension: 'docx' },
    { label: t`New spreadsheet`, icon: 'sheet', extension: 'xlsx' },
    { label: t`New presentation`, icon: 'drawing', extension: 'pptx' },
  ]
    .filter(({ extension }) => isEdited(extension))
    .map(({ label, icon, extension }) => ({
      label,
      icon,
      run: () => askForName(parent, label, extension),
    }));

function askForName(parent: string, title: string, extension: string) {
  async function save(typed: string) {
    const name = extensionOf({ name: typed }) === extension ? typed : `${typed}.${extension}`;
    const Path = `${parent}/${name}`;
    try {
      openInOffice((await post<Schema<'BlankCreated'>>('/a/skep/office/new', { Path })).Uuid);
    } catch (error) {
      throw isOvertaken(error) ? new Error(t`There is already an item named ${name}`) : error;
    }
    changed(Path);
  }
  openDialog(NameDialog, { title, action: t`Create file`, save });
}
