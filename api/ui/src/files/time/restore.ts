// Restores items from their instant.

import { confirm, toast } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import { describe, pathInTime, type Item } from '../item';
import { change, freePath, runJob } from '../operations';

/** Restores items over the present ones, or as copies beside them. */
export async function restorePast(items: Item[], where: 'over' | 'beside') {
  const restored: Item[] = [];
  await change(items, t`Restoring…`, async (some) => {
    for (const item of some) {
      if (where === 'beside') {
        const target = await freePath(item.path, item.isFolder);
        await runJob('copy', { nodes: [pathInTime(item)], target });
      } else if (!(await restoreInPlace(item))) continue;
      restored.push(item);
    }
  });
  if (restored.length > 0) toast(t`${describe(restored)} restored`);
}

/** Returns false if the person does not want the old contents in a newer cell or link. */
async function restoreInPlace(item: Item, intoShares = false): Promise<boolean> {
  try {
    await runJob('restore-instant', { node: item.path, at: item.at, intoShares });
    return true;
  } catch (error) {
    if ((error as Error).cause !== 'into-shares') throw error;
    const isWanted = await confirm({
      title: t`Restore ${describe([item])}`,
      text: t`This puts old contents into a cell or link that was created later. Everyone who has access to it will see them.`,
      action: t`Restore and share`,
      danger: true,
    });
    return isWanted && restoreInPlace(item, true);
  }
}
