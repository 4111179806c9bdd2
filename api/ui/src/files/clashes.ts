// Plans a move or a copy onto names that may be taken, and asks the person about those that are.
//
// Invariant: planning changes nothing, so that it can be cancelled at each question.

import { hasCode, query } from '../core/api';
import { openDialog } from '../core/overlays.svelte';
import { workspaceOf } from '../core/session.svelte';
import { t } from '../language/language';
import ClashDialog, { type Choice } from './dialogs/ClashDialog.svelte';
import { isWithin, nameOf, parentOf, RECYCLE_BIN, type Item } from './item';
import { ifMissing, list, stat } from './listing';

/** For more names in one folder, it is listed. */
const STATS_MAX = 6;
const PAIRS_PER_REQUEST = 100;

/** An item and the path that it is to get. */
export interface Arrival {
  item: Item;
  path: string;
  /** The id of the folder that was chosen for it, so that no other with its path gets it. */
  folderId?: string;
  /** The label of the merged folder that the item is in. */
  within?: string;
}

export interface Clash extends Arrival {
  existing: Item;
  label: string;
  /** The reason why the two cannot become one. */
  obstacle?: string;
}

export class Plan {
  free: Arrival[] = [];
  numbered: Arrival[] = [];
  versions: Clash[] = [];
  /** The merged folders, outer ones first. Their members are in the other lists. */
  merges: Clash[] = [];
  skipped: Arrival[] = [];
}

/** Returns what to do with each item, or `undefined` if the person cancels. */
export async function planFor(arrivals: Arrival[]) {
  const plan = new Plan();
  let clashes = await findClashes(arrivals, plan);
  while (clashes.length > 0) {
    const choices = await ask(clashes);
    if (!choices) return;
    const inner: Clash[][] = [];
    for (const [index, clash] of clashes.entries()) {
      if (choices[index] === 'skip') plan.skipped.push(clash);
      else if (choices[index] === 'both') plan.numbered.push(clash);
      else if (clash.item.isFolder) inner.push(await planMerge(clash, plan));
      else plan.versions.push(clash);
    }
    clashes = inner.flat();
  }
  // A folder may have been shared or restricted while a question was open.
  await checkAccess(plan.merges);
  const refused = plan.merges.find(({ obstacle }) => obstacle);
  if (refused) throw new Error(`${refused.label}: ${refused.obstacle}`);
  return plan;
}

function ask(clashes: Clash[]) {
  const subtitle = clashes[0].within && t`In the folders that are merged`;
  return new Promise<Choice[] | undefined>((onchoose) =>
    openDialog(ClashDialog, { clashes, subtitle, onchoose }, () => onchoose(undefined)),
  );
}

/** Plans the merge of two folders and of their subfolders, and returns what needs a choice. */
async function planMerge(folder: Clash, plan: Plan): Promise<Clash[]> {
  plan.merges.push(folder);
  const members = (await list(folder.item.path)).items
    // A folder that was once shared can have a bin, which cannot be moved by itself.
    .filter(({ name }) => name !== RECYCLE_BIN)
    .map((item) => ({
      item,
      path: `${folder.existing.path}/${item.name}`,
      folderId: folder.existing.id,
      within: folder.label,
    }));
  const open: Clash[][] = [];
  for (const clash of await findClashes(members, plan))
    open.push(clash.item.isFolder && !clash.obstacle ? await planMerge(clash, plan) : [clash]);
  return open.flat();
}

/** Returns the arrivals whose names are taken, and adds the others to the plan. */
async function findClashes(arrivals: Arrival[], plan: Plan) {
  const clashes: Clash[] = [];
  for (const [folder, some] of Map.groupBy(arrivals, ({ path }) => parentOf(path))) {
    const there = new Map((await itemsAt(folder, some)).map((it) => [it.path.normalize(), it]));
    const claimed = new Set<string>();
    for (const arrival of some) {
      const { item, path, within } = arrival;
      const existing = there.get(path.normalize());
      const label = within ? `${within}/${item.name}` : nameOf(path);
      // Deleted items and the results of a search can have the same name.
      const isSecond = claimed.has(path.normalize());
      // The server numbers a copy beside its original.
      if (!existing || (item.path === path && !item.at))
        (isSecond ? plan.numbered : plan.free).push(arrival);
      else {
        const crowded = isSecond
          ? t`Of several items with one name, only the first can be combined.`
          : undefined;
        clashes.push({
          ...arrival,
          existing,
          label,
          obstacle: obstacleOf(item, existing) ?? crowded,
        });
      }
      claimed.add(path.normalize());
    }
  }
  await checkAccess(clashes.filter(({ obstacle }) => !obstacle));
  return clashes;
}

async function itemsAt(folder: string, arrivals: Arrival[]) {
  // Somebody who may only add to a folder sees nothing in it.
  const ifUnseen = (error: unknown) => (hasCode(error, 'forbidden') ? undefined : ifMissing(error));
  if (arrivals.length > STATS_MAX) return (await list(folder).catch(ifUnseen))?.items ?? [];
  const found = await Promise.all(arrivals.map(({ path }) => stat(path).catch(ifUnseen)));
  return found.filter((item) => item !== undefined);
}

function obstacleOf(item: Item, existing: Item) {
  const paths = [item.path, existing.path];
  if (item.isFolder !== existing.isFolder) return t`A file and a folder can't be combined.`;
  if (item.at || paths.some((path) => path.split('/').includes(RECYCLE_BIN)))
    return t`Deleted items and items from the past can't be combined.`;
  if (
    item.id === existing.id ||
    isWithin(item.path, existing.path) ||
    isWithin(existing.path, item.path)
  )
    return t`An item can't be combined with itself, or with a folder that it is in.`;
  if (!item.isFolder && paths.some((path) => workspaceOf(path)?.skipRecycle))
    return t`Without a recycle bin, a new version could lose earlier contents.`;
}

/** Sets the obstacle of each pair whose merge could change who has access. */
async function checkAccess(clashes: Clash[]) {
  for (let from = 0; from < clashes.length; from += PAIRS_PER_REQUEST) {
    const some = clashes.slice(from, from + PAIRS_PER_REQUEST);
    const { CanMerge } = await query<{ CanMerge: boolean[] }>('/a/skep/merge/check', {
      Pairs: some.map(({ item, existing }) => ({ Path: item.path, Target: existing.path })),
    });
    for (const clash of some.filter((_, index) => !CanMerge[index]))
      clash.obstacle = t`Items with shares or rights of their own can't be combined, because that would change who can see them.`;
  }
}
