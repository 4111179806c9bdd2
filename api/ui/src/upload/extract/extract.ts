// Hands the files of an archive to the upload queue. Each is inflated only when its turn comes.

import { post } from '../../core/api';
import { changed } from '../../files/changes';
import { nameOf, parentOf } from '../../files/item';
import { Destination } from '../destination';
import { uploads } from '../queue.svelte';
import type { StreamedFile } from '../transfer';
import { MemberReader } from './member-reader';
import { checkLength, type Plan } from './plan';
import { worded } from './wording';

const FOLDERS_PER_REQUEST = 250;

/**
 * Returns once the folders are there and the files are queued, or false if the person will not
 * publish them. `target` may exist already.
 */
export async function extract({ files, emptyFolders }: Plan, target: string) {
  const folders = [target, ...emptyFolders.map((path) => `${target}/${path}`)];
  try {
    folders.forEach(checkLength);
    for (const { path } of files) checkLength(`${target}/${path}`);
  } catch (error) {
    throw worded(error);
  }
  // With the parent as their destination, all files share one line in the tray.
  const destination = new Destination(parentOf(target));
  if (!(await destination.hasConsentFor(target))) return false;
  while (folders.length) {
    const some = folders.splice(0, FOLDERS_PER_REQUEST);
    const Nodes = some.map((Path) => ({ Path, Type: 'COLLECTION' }));
    await post('/a/tree/create', { Nodes, Recursive: true });
  }
  changed(target);
  for (const { path, member } of files) {
    const file = new ExtractedFile(nameOf(path), new MemberReader(member));
    uploads.add(file, destination, `${nameOf(target)}/${path}`);
  }
  return true;
}

class ExtractedFile implements StreamedFile {
  constructor(
    readonly name: string,
    readonly reader: MemberReader,
  ) {}

  get size() {
    return this.reader.member.size;
  }

  get lastModified() {
    return this.reader.member.modifiedMs;
  }

  async read(from: number, to: number, signal?: AbortSignal) {
    try {
      return new Blob([await this.reader.read(from, to, signal)]);
    } catch (error) {
      throw worded(error);
    }
  }

  release() {
    this.reader.release();
  }
}
