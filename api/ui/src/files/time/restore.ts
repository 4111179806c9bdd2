// Restores items from their instant.

import { confirm, openDialog, toast } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import { Consent } from '../../sharing/publishing';
import Failed from '../../ui/Failed.svelte';
import { planFor, type Arrival } from '../clashes';
import { describe, parentOf, pathInTime, trailOf, type Item } from '../item';
import { ifMissing, stat } from '../listing';
import { change, freePath, runJob } from '../operations';

/** Restores items over the present ones, or as copies beside them. Returns false if cancelled. */
export async function restorePast(chosen: Item[], where: 'over' | 'beside') {
  const plan = await planFor(where === 'over' ? await displacing(chosen) : []);
  if (!plan) return false;
  const items = chosen.filter((item) => !plan.skipped.some((it) => it.item === item));
  const copies = new Set(where === 'beside' ? items : plan.numbered.map(({ item }) => item));
  // For a restore in place, the server knows whether to ask.
  const folders = new Set([...copies].flatMap(({ path }) => trailOf(parentOf(path))));
  if (copies.size > 0 && !(await new Consent().isGivenFor([...folders]))) return;
  const restored: Item[] = [];
  let skipped = 0;
  const notes: string[] = [];
  await change(items, t`Restoring…`, async (some) => {
    for (const item of some) {
      if (copies.has(item)) {
        const target = await freePath(item.path, item.isFolder);
        const said = await runJob('copy', { nodes: [pathInTime(item)], target });
        const note = /^done; (skipped .*)/s.exec(said)?.[1];
        if (note) notes.push(`${item.name}: ${note}`);
      } else {
        const said = await restoreInPlace(item);
        if (said === undefined) continue;
        const found = /, (\d+) skipped \((.*)\)/s.exec(said);
        skipped += Number(found?.[1] ?? 0);
        if (found) notes.push(`${item.name}: ${found[2]}`);
      }
      restored.push(item);
    }
  });
  if (restored.length === 0) return;
  const what = describe(restored);
  const title = skipped > 0 ? t`${what} restored, ${skipped} skipped` : t`${what} restored`;
  if (notes.length > 0) openDialog(Failed, { title, error: new Error(notes.join('; ')) });
  else toast(title);
}

/** Returns the items whose names others have taken. A folder is restored into such a folder. */
async function displacing(items: Item[]) {
  const arrivals: Arrival[] = [];
  for (const item of items) {
    const now = await stat(item.path).catch(ifMissing);
    if (now && now.id !== item.id && !(now.isFolder && item.isFolder))
      arrivals.push({ item, path: item.path });
  }
  return arrivals;
}

/** Returns the job's message, or nothing if the person does not want new readers. */
async function restoreInPlace(item: Item, intoShares = false): Promise<string | undefined> {
  try {
    return await runJob('restore-instant', { node: item.path, at: item.at, intoShares });
  } catch (error) {
    if ((error as Error).cause !== 'into-shares') throw error;
    const isWanted = await confirm({
      title: t`Restore ${describe([item])}`,
      text: t`This puts contents where more people can see them, such as a cell or link that was created later.`,
      action: t`Restore and share`,
      danger: true,
    });
    return isWanted ? restoreInPlace(item, true) : undefined;
  }
}
