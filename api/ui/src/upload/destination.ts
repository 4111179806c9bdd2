// The folder that files were dropped into. It remembers the folders that it has seen there, so that
// the remaining files do not recreate one that was moved or deleted, without its restrictions.

import { hasCode } from '../core/api';
import { isWithin, parentOf, trailOf } from '../files/item';
import { ifMissing, stat } from '../files/listing';
import { Consent } from '../sharing/publishing';

export class Destination {
  #ids = new Map<string, string>();
  #consent = new Consent();

  /** A resumed upload passes the ids that were above it. Its folder may not exist yet. */
  constructor(
    readonly folder: string,
    readonly earlierIds?: string[],
  ) {
    // The files may wait behind others for a long time. After a failure, they look again.
    this.idsAbove(`${folder}/`).catch(() => {});
  }

  /** Returns the ids that the folders between the destination and a file must have. */
  async idsAbove(path: string) {
    // A workspace cannot be moved, and its id is not that of a folder.
    const trail = trailOf(parentOf(path)).slice(1);
    const ids = new Set(this.earlierIds);
    for (const folder of trail.filter((folder) => isWithin(folder, this.folder))) {
      const id = this.#ids.get(folder) ?? (await this.#idOf(folder));
      if (!id) break;
      this.#ids.set(folder, id);
      ids.add(id);
    }
    return [...ids];
  }

  /** Asks the person if a public link covers an item, or a folder on the way to it. */
  hasConsentFor(path: string) {
    return this.#consent.isGivenFor(trailOf(path).filter((step) => isWithin(step, this.folder)));
  }

  /** Tells whether the folders above a path are still those that were seen there. */
  async isInPlace(path: string) {
    await this.idsAbove(path);
    for (const [folder, id] of this.#ids)
      if (isWithin(path, folder) && id !== (await this.#idOf(folder))) return false;
    return true;
  }

  /** Returns `undefined` if the folder is yet to be created, or the person may only add to it. */
  async #idOf(path: string) {
    const item = await stat(path).catch((error) => {
      if (hasCode(error, 'forbidden')) return undefined;
      if (path === this.folder && !this.earlierIds) throw error;
      return ifMissing(error);
    });
    return item?.isFolder ? item.id : undefined;
  }
}
