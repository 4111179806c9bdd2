// Moves and copies.
//
// Invariant: what is merged into another item goes to its own recycle bin, and only after its
// contents have arrived. So nothing is lost if the page closes at any step.

import { hasCode, post } from '../core/api';
import { plural } from '../core/format';
import { toast } from '../core/overlays.svelte';
import { workspaceOf } from '../core/session.svelte';
import { t } from '../language/language';
import { Consent } from '../sharing/publishing';
import { changed } from './changes';
import { Plan, planFor, type Arrival, type Clash } from './clashes';
import {
  deletedFrom,
  describe,
  labelOf,
  nameOf,
  outermost,
  parentOf,
  pathInTime,
  type Item,
} from './item';
import { list, stat } from './listing';
import { batchIfSame, change, endOfJob, freePath, leaves, remove, runJob } from './operations';
import { whileSaving } from './pending';

type Verb = 'move' | 'copy';

/** A folder that the person has chosen, with the id that it had then. */
export interface Target {
  path: string;
  id?: string;
}

/** Notes which folder has a path now. Somebody who may only add to it cannot look it up. */
export async function targetAt(path: string): Promise<Target> {
  const folder = await stat(path).catch((error) => {
    if (!hasCode(error, 'forbidden')) throw error;
  });
  return { path, id: folder?.id };
}

export function move(chosen: Item[], target: Target) {
  const items = outermost(chosen).filter(({ path }) => parentOf(path) !== target.path);
  return transfer('move', items, target);
}

export const copy = (items: Item[], target: Target) => transfer('copy', outermost(items), target);

/** Moves each item to a path of its own. */
export const moveEach = (arrivals: Arrival[]) =>
  new Transfer('move')
    .run(arrivals)
    .finally(() => new Set(arrivals.map(({ path }) => parentOf(path))).forEach(changed));

/** Returns false if the person has cancelled. */
async function transfer(verb: Verb, items: Item[], { path: target, id }: Target) {
  if (!(await new Consent().isGivenFor([target]))) return false;
  const work = new Transfer(verb);
  // A workspace cannot be moved, and its id is not that of a folder.
  const folderId = parentOf(target) ? id : undefined;
  // A bin may have given an item a number.
  const nameFor = (item: Item) => nameOf(deletedFrom(item)) || item.name;
  const arrivals = items.map((item) => ({ item, path: `${target}/${nameFor(item)}`, folderId }));
  const plan = await work.run(arrivals).finally(() => changed(target));
  if (!plan) return false;
  const skipped = new Set(plan.skipped.map(({ item }) => item));
  const done = items.filter((item) => !skipped.has(item));
  if (done.length === 0) return true;
  const said =
    verb === 'move'
      ? t`${describe(done)} moved to ${labelOf(target)}`
      : t`${describe(done)} copied to ${labelOf(target)}`;
  const rest = skipped.size > 0 && t`${plural(skipped.size, 'item')} skipped`;
  const canUndo = done.every((item) => work.moved.has(item));
  toast(rest ? `${said}, ${rest}` : said, canUndo ? () => work.undo() : undefined);
  return true;
}

const itemsOf = (arrivals: Arrival[]) => arrivals.map(({ item }) => item);

class Transfer {
  /** The new paths of the items that have moved and kept their ids. */
  moved = new Map<Item, string>();
  #verb: Verb;
  #text: string;

  constructor(verb: Verb) {
    this.#verb = verb;
    this.#text = verb === 'move' ? t`Moving…` : t`Copying…`;
  }

  /** Returns the plan that it has carried out, or `undefined` if the person has cancelled. */
  async run(arrivals: Arrival[]) {
    // Most moves need neither a question nor a job.
    const rest = await this.#moveAtOnce(arrivals, 'already-exists');
    if (rest.length === 0) return new Plan();
    let plan: Plan | undefined;
    await whileSaving(itemsOf(rest), { text: this.#text }, async () => {
      plan = await planFor(rest);
      if (plan) await this.#carryOut(plan);
    });
    return plan;
  }

  async undo() {
    const back = [...this.moved].map(([item, path]) => ({
      item: { ...item, path, name: nameOf(path) },
      path: item.path,
    }));
    const folders = new Set(back.map(({ path }) => parentOf(path)));
    if (await new Consent().isGivenFor([...folders])) await moveEach(back);
  }

  async #carryOut(plan: Plan) {
    await this.#send(plan.free);
    for (const { item, path, folderId } of plan.numbered)
      await this.#send([{ item, path: await freePath(path, item.isFolder), folderId }]);
    for (const clash of plan.versions) {
      await addVersion(clash);
      if (this.#verb === 'move') await remove([clash.item], false);
    }
    if (this.#verb === 'move')
      for (const { item } of plan.merges.toReversed()) await recycleIfEmpty(item);
  }

  /** Returns the arrivals that are left because they need a job, or met a tolerated refusal. */
  async #moveAtOnce(arrivals: Arrival[], ...tolerated: string[]) {
    if (this.#verb === 'copy' || arrivals.length === 0) return arrivals;
    const byItem = new Map(arrivals.map((arrival) => [arrival.item, arrival]));
    const send = async (some: Item[]) => {
      await batchIfSame(some, (item) => {
        const { path, folderId } = byItem.get(item)!;
        return { Type: 'MOVE', Target: path, TargetFolderUuid: folderId };
      });
      for (const item of some) this.moved.set(item, byItem.get(item)!.path);
    };
    // A move to another workspace may need a long job.
    const isNear = arrivals.every(({ item, path }) => workspaceOf(item.path) === workspaceOf(path));
    await change(itemsOf(arrivals), this.#text, send, isNear ? leaves : undefined).catch(
      (error) => {
        if (!hasCode(error, 'across-datasources', ...tolerated)) throw error;
      },
    );
    return arrivals.filter(({ item }) => !this.moved.has(item));
  }

  /** Takes items to paths that are free. */
  async #send(arrivals: Arrival[]) {
    const keepsName = ({ item, path }: Arrival) => item.name === nameOf(path);
    const rest = await this.#moveAtOnce(arrivals);
    const jobs = Map.groupBy(rest, (it) => (keepsName(it) ? parentOf(it.path) : it.path));
    for (const [target, group] of jobs)
      await change(itemsOf(group), this.#text, (some) =>
        runJob(this.#verb, {
          nodes: some.map(pathInTime),
          // With the ids, the job takes no other items that have these paths by then.
          nodeIds: some.map(({ id }) => id),
          target,
          targetFolderId: group[0].folderId,
          targetParent: keepsName(group[0]),
        }),
      );
  }
}

async function addVersion({ item, existing }: Clash) {
  const { JobUuid } = await post<{ JobUuid: string }>('/a/skep/merge/version', {
    Path: item.path,
    IfMatch: item.etag,
    Target: existing.path,
    TargetIfMatch: existing.etag,
  });
  if (JobUuid) await endOfJob(JobUuid);
}

/** Leaves a folder that holds anything, even if that is hidden or arrives at this moment. */
async function recycleIfEmpty(item: Item) {
  // Without a bin, the folder's comments and tags would be gone.
  if (workspaceOf(item.path)?.skipRecycle) return;
  const { folder, items } = await list(item.path);
  if (items.length > 0) return;
  await batchIfSame([item], () => ({ Type: 'DELETE', IfMatch: folder.etag })).catch((error) => {
    if (!hasCode(error, 'precondition-failed', 'forbidden')) throw error;
  });
  changed(item.path);
}
