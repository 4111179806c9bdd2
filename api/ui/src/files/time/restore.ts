// Restores items from their instant.

import { confirm, openDialog, toast } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import { Consent } from '../../sharing/publishing';
import Failed from '../../ui/Failed.svelte';
import { describe, parentOf, pathInTime, trailOf, type Item } from '../item';
import { change, freePath, runJob } from '../operations';

/** Restores items over the present ones, or as copies beside them. */
export async function restorePast(items: Item[], where: 'over' | 'beside') {
  // For a restore in place, the server knows whether to ask.
  const folders = new Set(items.flatMap(({ path }) => trailOf(parentOf(path))));
  if (where === 'beside' && !(await new Consent().isGivenFor([...folders]))) return;
  const restored: Item[] = [];
  let skipped = 0;
  const notes: string[] = [];
  await change(items, t`Restoring…`, async (some) => {
    for (const item of some) {
      if (where === 'beside') {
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
