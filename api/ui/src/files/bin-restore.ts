// Takes items out of recycle bins, and back to their folders wherever those are now.
//
// Invariant: many items go to the server as jobs, which it finishes even if the page is left.

import { hasCode, post } from '../core/api';
import { report, toast } from '../core/overlays.svelte';
import { session } from '../core/session.svelte';
import { recall, remember } from '../core/storage';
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
import { ifMissing, list } from './listing';
import { change, endOfJob, PATHS_PER_REQUEST, runJob } from './operations';
import { whileSaving } from './pending';
import { foldersOf, itemsOf, mayShare, previewRestores, type Restore } from './restore-preview';
import { moveEach } from './transfer';

/** More items are restored by jobs. */
const AT_ONCE_MAX = 20;

/** The jobs whose end this person has not seen in this browser. */
const unseen = () => recall<string[]>(`restoring.${session.user.id}`, []);
const setUnseen = (ids: string[]) => remember(`restoring.${session.user.id}`, ids);

/** Says if a job has left items in their bin after its page was closed. */
export async function reportUnseenJobs() {
  for (const id of unseen()) {
    const failure = await endOfJob(id).then(
      () => undefined,
      (error: Error) => error,
    );
    setUnseen(unseen().filter((other) => other !== id));
    // Only the server's own refusal has a cause. A job that is no longer listed has none.
    if (failure?.cause)
      await report(t`Some items are still in the recycle bin`, () => Promise.reject(failure));
  }
}

/** Takes back a deletion. The items still have the paths from which they were deleted. */
export async function undoRecycling(items: Item[]) {
  const isDone = items.length > AT_ONCE_MAX && (await restoreByJobs(items, false));
  if (isDone) toast(t`${describe(items)} restored`);
  else await restoreRecycled(await findInBins(items));
  new Set(items.map(({ path }) => parentOf(path))).forEach(changed);
}

export async function restoreRecycled(chosen: Item[]) {
  const restores = await previewRestores(inRestoreOrder(chosen));
  if (!(await mayShare(restores))) return;
  // A folder that is gone is created again in the closest one that exists.
  const unasked = restores.filter(({ NeedsConsent }) => !NeedsConsent);
  const folders = new Set(unasked.flatMap(({ Target }) => trailOf(parentOf(Target))));
  if (!(await new Consent().isGivenFor([...folders]))) return;
  const left = new Set<Item>();
  for (const [intoShares, some] of Map.groupBy(restores, ({ NeedsConsent }) => NeedsConsent))
    for (const item of await carryOut(some, intoShares)) left.add(item);
  const done = restores.filter(({ item }) => !left.has(item));
  if (done.length === 0) return;
  const what = describe(itemsOf(done));
  const hasMoved = done.some(({ item, Target }) => Target !== deletedFrom(item));
  toast(hasMoved ? t`${what} restored to ${foldersOf(done)}` : t`${what} restored`);
}

/** Returns the items that stay in their bins, because their names are taken. */
async function carryOut(restores: Restore[], IntoShares: boolean) {
  let items = itemsOf(restores);
  if (items.length > AT_ONCE_MAX) {
    if (await restoreByJobs(items, IntoShares)) return [];
    const ids = new Set((await findInBins(items)).map(({ id }) => id));
    items = items.filter(({ id }) => ids.has(id));
  }
  const restore = (all: Item[]) =>
    change(all, t`Restoring…`, (some) =>
      post('/a/tree/restore', {
        Nodes: some.map(({ id, path }) => ({ Path: path, Uuid: id })),
        IntoShares,
      }),
    );
  const taken = new Set<Item>();
  await restore(items).catch(async (error) => {
    if (!hasCode(error, 'already-exists')) throw error;
    if (items.length === 1) return void taken.add(items[0]);
    for (const item of items)
      await restore([item]).catch((own) => {
        if (hasCode(own, 'already-exists')) taken.add(item);
        // The items before the first refused one have left the bin already.
        else if (taken.size > 0 || !hasCode(own, 'not-found')) throw own;
      });
  });
  // The server reports a taken name only if the folder would give the item no new readers.
  const clashing = restores.filter(({ item }) => taken.has(item));
  const plan = await moveEach(clashing.map(({ item, Target }) => ({ item, path: Target })));
  return plan?.skipped.map(({ item }) => item) ?? [...taken];
}

/** Starts all jobs at once. Returns false if an item may have stayed in its bin. */
async function restoreByJobs(items: Item[], intoShares: boolean) {
  const jobs: Promise<string>[] = [];
  const queued: string[] = [];
  const onqueued = (id: string) => {
    queued.push(id);
    setUnseen([...unseen(), id]);
  };
  for (let from = 0; from < items.length; from += PATHS_PER_REQUEST) {
    const some = items.slice(from, from + PATHS_PER_REQUEST);
    const nodes = some.map(({ path }) => path);
    jobs.push(
      runJob(
        'restore-recycled',
        { nodes, nodeIds: some.map(({ id }) => id), intoShares },
        onqueued,
      ),
    );
  }
  const ended = Promise.allSettled(jobs);
  await whileSaving(items, { text: t`Restoring…` }, async () => void (await ended));
  setUnseen(unseen().filter((id) => !queued.includes(id)));
  new Set(items.map(({ path }) => parentOf(path))).forEach(changed);
  return (await ended).every(({ status }) => status === 'fulfilled');
}

/** Finds items by their ids, because a bin renames those whose names it already has. */
async function findInBins(items: Item[]) {
  const ids = new Set(items.map(({ id }) => id));
  const found: Item[] = [];
  for (const [slug, some] of Map.groupBy(items, ({ path }) => trailOf(path)[0])) {
    const { root } = await list(slug, { range: { skip: 0, limit: 1 } });
    // In a workspace of several roots, each has a bin.
    for (const folder of root ? [root] : new Set(some.map(topFolderOf))) {
      const bin = await list(`${folder}/${RECYCLE_BIN}`).catch(ifMissing);
      found.push(...(bin?.items.filter(({ id }) => ids.has(id)) ?? []));
    }
  }
  return found;
}

/** Sorts by bin. A folder precedes what was deleted from it, which would recreate it. */
function inRestoreOrder(items: Item[]) {
  const depthOf = (item: Item) => deletedFrom(item).split('/').length;
  const sorted = items.toSorted((one, other) => depthOf(one) - depthOf(other));
  return [...Map.groupBy(sorted, topFolderOf).values()].flat();
}
