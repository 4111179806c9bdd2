// Puts items into a recycle bin, and takes them out again.

import { hasCode, post } from '../core/api';
import { toast } from '../core/overlays.svelte';
import { t } from '../language/language';
import { Consent } from '../sharing/publishing';
import { changed } from './changes';
import {
  deletedFrom,
  describe,
  parentOf,
  RECYCLE_BIN,
  topFolderOf,
  trailOf,
  type Item,
} from './item';
import { list } from './listing';
import { change, remove } from './operations';
import { moveEach } from './transfer';

export async function recycle(items: Item[]) {
  await remove(items, false);
  toast(t`${describe(items)} moved to the recycle bin`, async () => {
    // The bin renames items whose names it already has, so find them by id.
    const ids = new Set(items.map(({ id }) => id));
    const roots = await rootsOf(items);
    const bins = await Promise.all(roots.map((root) => list(`${root}/${RECYCLE_BIN}`)));
    await restoreRecycled(bins.flatMap((bin) => bin.items).filter(({ id }) => ids.has(id)));
    roots.forEach(changed);
  });
}

/** Returns the folders that hold the items' bins. In a workspace of several roots, each has one. */
async function rootsOf(items: Item[]) {
  const roots: string[] = [];
  for (const [slug, some] of Map.groupBy(items, ({ path }) => trailOf(path)[0])) {
    const { root } = await list(slug, { range: { skip: 0, limit: 1 } });
    roots.push(...(root ? [root] : new Set(some.map(topFolderOf))));
  }
  return roots;
}

const restore = (items: Item[]) =>
  change(items, t`Restoring…`, (some) =>
    post('/a/tree/restore', { Nodes: some.map(({ id, path }) => ({ Path: path, Uuid: id })) }),
  );

/** Sorts by bin. A folder precedes what was deleted from it, which would recreate it. */
function inRestoreOrder(items: Item[]) {
  const depthOf = (item: Item) => deletedFrom(item).split('/').length;
  const sorted = items.toSorted((one, other) => depthOf(one) - depthOf(other));
  return [...Map.groupBy(sorted, topFolderOf).values()].flat();
}

export async function restoreRecycled(chosen: Item[]) {
  const items = inRestoreOrder(chosen);
  // A folder that is gone is created again in the closest one that exists.
  const folders = new Set(items.flatMap((item) => trailOf(parentOf(deletedFrom(item)))));
  if (!(await new Consent().isGivenFor([...folders]))) return;
  const taken: Item[] = [];
  await restore(items).catch(async (error) => {
    if (!hasCode(error, 'already-exists')) throw error;
    if (items.length === 1) return void taken.push(items[0]);
    for (const item of items)
      await restore([item]).catch((own) => {
        if (hasCode(own, 'already-exists')) taken.push(item);
        // The items before the first refused one have left the bin already.
        else if (taken.length > 0 || !hasCode(own, 'not-found')) throw own;
      });
  });
  // The server reports a taken name only if the folder would give the item no new readers.
  const plan = await moveEach(taken.map((item) => ({ item, path: deletedFrom(item) })));
  const left = new Set(plan?.skipped.map(({ item }) => item) ?? taken);
  const done = items.filter((item) => !left.has(item));
  if (done.length > 0) toast(t`${describe(done)} restored`);
}
