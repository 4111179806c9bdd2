// Finds the files that a person has chosen or dropped.

import { parentOf } from '../files/item';
import { createFolder } from '../files/operations';
import { t } from '../language/language';
import { Destination } from './destination';
import { uploads } from './queue.svelte';
import { handleOf } from './sources';

export function chooseFiles(
  take: (files: FileList) => void,
  what: 'file' | 'files' | 'folder' = 'files',
) {
  const input = document.createElement('input');
  Object.assign(input, {
    type: 'file',
    multiple: what !== 'file',
    webkitdirectory: what === 'folder',
  });
  input.onchange = () => take(input.files!);
  input.click();
}

export function chooseUploads(folder: string, what: 'files' | 'folder', earlierIds?: string[]) {
  // The folder can be moved while the person chooses.
  const destination = new Destination(folder, earlierIds);
  chooseFiles((files) => {
    for (const file of files) uploads.add(file, destination, file.webkitRelativePath || file.name);
  }, what);
}

export type Dropped = ReturnType<typeof takeDropped>;

/** Must run at once, because the browser empties `items` at the first await. */
export const takeDropped = ({ items }: DataTransfer) =>
  [...items]
    .filter(({ kind }) => kind === 'file')
    .map((item) => ({
      file: item.getAsFile(),
      entry: item.webkitGetAsEntry(),
      handle: handleOf(item),
    }));

export async function uploadDropped(dropped: Dropped, folder: string) {
  const failed: string[] = [];
  const destination = new Destination(folder);

  async function walk(entry: FileSystemEntry, handle?: FileSystemHandle | null) {
    try {
      if (entry.isFile) {
        const file = await new Promise<File>((...settle) =>
          (entry as FileSystemFileEntry).file(...settle),
        );
        const source = handle ? { handle, below: entry.fullPath.split('/').slice(2) } : undefined;
        return uploads.add(file, destination, entry.fullPath.slice(1), { source });
      }
      const members = await membersOf(entry as FileSystemDirectoryEntry);
      for (const member of members) await walk(member, handle);
      if (members.length > 0) return;
      const path = folder + entry.fullPath;
      if (!(await destination.hasConsentFor(folder + parentOf(entry.fullPath)))) return;
      if (await destination.isInPlace(path)) await createFolder(path, true);
      else failed.push(entry.fullPath.slice(1));
    } catch {
      failed.push(entry.fullPath.slice(1));
    }
  }

  for (const { file, entry, handle } of dropped) {
    if (entry) await walk(entry, await handle);
    else if (file) uploads.add(file, destination, file.name);
  }
  if (failed.length > 0) throw new Error(t`These items were left out: ${failed.join(', ')}`);
}

async function membersOf(folder: FileSystemDirectoryEntry) {
  const [reader, members] = [folder.createReader(), [] as FileSystemEntry[]];
  for (;;) {
    const page = await new Promise<FileSystemEntry[]>((...settle) => reader.readEntries(...settle));
    if (page.length === 0) return members;
    members.push(...page);
  }
}
