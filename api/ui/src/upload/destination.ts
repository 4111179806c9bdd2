// The folder that files were dropped into. It remembers the folders that it has seen there, so that
// the remaining files do not recreate one that was moved or deleted, without its restrictions.

import { hasCode } from '../core/api';
import { isWithin, parentOf, trailOf } from '../files/item';
import { ifMissing, stat } from '../files/listing';

export class Destination {
  #ids = new Map<string, string>();

  constructor(readonly folder: string) {
    // The files may wait behind others for a long time. After a failure, they look again.
    this.idsAbove(`${folder}/`).catch(() => {});
  }

  /** Returns the ids that the folders between the destination and a file must have. */
  async idsAbove(path: string) {
    // A workspace cannot be moved, and its id is not that of a folder.
    const trail = trailOf(parentOf(path)).slice(1);
    const ids: string[] = [];
    for (const folder of trail.filter((folder) => isWithin(folder, this.folder))) {
      const id = this.#ids.get(folder) ?? (await idOf(folder));
      if (!id) break;
      this.#ids.set(folder, id);
      ids.push(id);
    }
    return ids;
  }
}

/** Returns `undefined` if there is no such folder, or if the person may only add files to it. */
async function idOf(path: string) {
  const item = await stat(path).catch((error) =>
    hasCode(error, 'forbidden') ? undefined : ifMissing(error),
  );
  return item?.isFolder ? item.id : undefined;
}
