// Restores items from their instant.

import { confirm, toast } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import { describe, pathInTime, type Item } from '../item';
import { change, freePath, runJob } from '../operations';

/** Restores items over the present ones, or as copies beside them. */
export async function restorePast(items: Item[], where: 'over' | 'beside') {
  const restored: Item[] = [];
  let skipped = 0;
  await change(items, t`Restoring…`, async (some) => {
    for (const item of some) {
      if (where === 'beside') {
        const target = await freePath(item.path, item.isFolder);
        await runJob('copy', { nodes: [pathInTime(item)], target });
      } else {
        const said = await restoreInPlace(item);
        if (said === undefined) continue;
        skipped += Number(/, (\d+) skipped/.exec(said)?.[1] ?? 0);
      }
      restored.push(item);
    }
  });
  if (skipped > 0) toast(t`${describe(restored)} restored, ${skipped} skipped`);
  else if (restored.length > 0) toast(t`${describe(restored)} restored`);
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
