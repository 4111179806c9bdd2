// The ways into the editor, which is loaded only when it is needed.

import { encodePath, hasCode, request } from '../../core/api';
import { openDialog, report } from '../../core/overlays.svelte';
import { session, workspaceOf } from '../../core/session.svelte';
import { t } from '../../language/language';
import { changed } from '../changes';
import { decodeFile, TEXT_BYTES_MAX } from '../content';
import NameDialog from '../dialogs/NameDialog.svelte';
import {
  extensionOf,
  isInEditor,
  itemOfNode,
  kindOf,
  lockedBy,
  RECYCLE_BIN,
  type Item,
} from '../item';

/** Returns true if an item may be text. Only its content can tell for sure. */
export const isEditable = (item: Item) =>
  ['text', 'data', 'code', 'file'].includes(kindOf(item)) &&
  !/^(do[ct]|xl[st]|pp[st]|pot|o[dt][tsp]|rtf)[xm]?$/.test(extensionOf(item)) &&
  item.size <= TEXT_BYTES_MAX &&
  !item.at &&
  !item.version &&
  !isInEditor(item) &&
  (lockedBy(item) || session.user.login) === session.user.login &&
  !item.path.includes(`/${RECYCLE_BIN}/`) &&
  !!workspaceOf(item.path)?.canEdit;

/** Replaces the version with this ETag, or without one creates the file. */
export async function storeFile(path: string, bytes: Blob, etag?: string) {
  const headers: Record<string, string> = etag
    ? { 'if-match': `"${etag}"` }
    : { 'if-none-match': '*' };
  const answer = await request('PUT', `/a/skep/files/${encodePath(path)}`, {
    body: bytes,
    headers,
  });
  changed(path);
  return itemOfNode({ Path: path, Etag: answer.headers.get('etag')?.split('"')[1] });
}

export const isOvertaken = (error: unknown) =>
  hasCode(error, 'precondition-failed', 'already-exists');

export const edit = (item: Item, encoding = '') =>
  report(t`${item.name} can't be edited`, async () => {
    const [file, editor] = await Promise.all([
      decodeFile(item, undefined, encoding),
      import('./Editor.svelte'),
    ]);
    if (!file.Complete) throw new Error(t`Only texts of up to 1 MB can be edited here`);
    openDialog(editor.default, { item, file, encoding });
  });

/** Asks for a name, creates an empty file and opens it. */
export function askForTextFile(parent: string, title: string, extension: string) {
  async function save(typed: string) {
    const name = /\.[a-z]\w*$/i.test(typed) ? typed : `${typed}.${extension}`;
    try {
      void edit(await storeFile(`${parent}/${name}`, new Blob()));
    } catch (error) {
      throw isOvertaken(error) ? new Error(t`There is already an item named ${name}`) : error;
    }
  }
  openDialog(NameDialog, { title, action: t`Create file`, save });
}
