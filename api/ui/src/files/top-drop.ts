// Drops on the top of a cell or workspace that only lists its items, and so can store nothing.

import { report, type MenuEntry } from '../core/overlays.svelte';
import { session, workspaceOf } from '../core/session.svelte';
import { t } from '../language/language';
import { addToCell } from '../sharing/adding';
import { uploadDropped, type Dropped } from '../upload/choose';
import { Destination } from '../upload/destination';
import { uploadNewVersion } from '../upload/new-version';
import { uploads } from '../upload/queue.svelte';
import type { Item } from './item';
import type { Listing } from './listing';
import { copy } from './transfer';

const OFFERED_MAX = 12;

const foldersOf = (top: Listing) =>
  top.items.filter(({ isFolder }) => isFolder).slice(0, OFFERED_MAX);

export const choicesForItems = (top: Listing, items: Item[]): MenuEntry[] =>
  foldersOf(top).map((folder) => ({
    label: t`Copy to ${folder.name}`,
    icon: 'copy',
    run: () => copy(items, folder),
  }));

/** Uploads the files that have the name of a listed one, and returns the rest. */
export const uploadNamesakes = (top: Listing, dropped: Dropped) =>
  dropped.filter(({ file, entry }) => {
    const item = top.items.find(({ name }) => name === file?.name.normalize());
    if (!item || item.isFolder || entry?.isDirectory) return true;
    void uploadNewVersion(item, file!);
    return false;
  });

export function choicesForFiles(top: Listing, dropped: Dropped): MenuEntry[] {
  const choices: MenuEntry[] = foldersOf(top).map(({ name, path }) => ({
    label: t`Upload to ${name}`,
    icon: 'upload',
    run: () => uploadDropped(dropped, path),
  }));
  const files = dropped.flatMap(({ file, entry }) => (file && !entry?.isDirectory ? [file] : []));
  if (files.length < dropped.length) return choices;

  const [cell, home] = [
    workspaceOf(top.folder.path),
    session.workspaces.find(({ isPersonal }) => isPersonal),
  ];
  if (cell?.isMine && home)
    choices.push({
      label: t`Upload to ${home.label} and add to the cell`,
      icon: 'cell',
      run: () => uploadAndAdd(files, new Destination(home.slug), cell.id),
    });
  const replaceable = top.items.filter(({ isFolder }) => !isFolder && files.length === 1);
  for (const item of replaceable.slice(0, OFFERED_MAX))
    choices.push({
      label: t`New version of ${item.name}`,
      icon: 'versions',
      run: () => uploadNewVersion(item, files[0]),
    });
  return choices;
}

function uploadAndAdd(files: File[], destination: Destination, cell: string) {
  for (const file of files) {
    const onDone = (path: string) =>
      void report(t`${file.name} was uploaded, but not added`, () => addToCell(cell, [{ path }]));
    uploads.add(file, destination, file.name, { needsFreeName: true, onDone });
  }
}
