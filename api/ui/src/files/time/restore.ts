// Restores items from their instant, as their previews have announced.

import { openDialog, toast } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import { Consent } from '../../sharing/publishing';
import Failed from '../../ui/Failed.svelte';
import { changed } from '../changes';
import { planFor } from '../clashes';
import { describe, parentOf, pathInTime, trailOf } from '../item';
import { change, freePath, runJob } from '../operations';
import { foldersOf, itemsOf, mayShare, type Restore } from '../restore-preview';

export const isInOtherFolder = ({ item, Target }: Restore) =>
  parentOf(Target) !== parentOf(item.path);

/** Restores items over the present ones, or as copies beside them. Returns false if cancelled. */
export async function restorePast(chosen: Restore[], areCopies: boolean) {
  // The dialog has said that a folder replaces its namesake.
  const taken = chosen.filter(({ item, IsTaken }) => IsTaken && !item.isFolder && !areCopies);
  const plan = await planFor(taken.map(({ item, Target }) => ({ item, path: Target })));
  if (!plan) return false;
  const restores = chosen.filter(({ item }) => !plan.skipped.some((it) => it.item === item));
  const isCopy = ({ item }: Restore) => areCopies || plan.numbered.some((it) => it.item === item);
  // A copy into its own folder keeps its restrictions, so only a public link needs a question.
  const copies = restores.filter(isCopy);
  if (!(await mayShare(restores.filter((it) => !isCopy(it) || isInOtherFolder(it))))) return;
  const folders = new Set(copies.flatMap(({ Target }) => trailOf(parentOf(Target))));
  if (!(await new Consent().isGivenFor([...folders])) || restores.length === 0) return;
  let skipped = 0;
  const notes: string[] = [];
  await change(itemsOf(restores), t`Restoring…`, async (some) => {
    for (const restore of restores.filter(({ item }) => some.includes(item))) {
      const outcome = await (isCopy(restore) ? copy(restore) : restoreInPlace(restore));
      skipped += outcome.skipped;
      if (outcome.note) notes.push(`${restore.item.name}: ${outcome.note}`);
      changed(parentOf(restore.Target));
    }
  });
  const what = describe(itemsOf(restores));
  let title = t`${what} restored`;
  if (skipped > 0) title = t`${what} restored, ${skipped} skipped`;
  else if (restores.some(isInOtherFolder)) title = t`${what} restored to ${foldersOf(restores)}`;
  if (notes.length > 0) openDialog(Failed, { title, error: new Error(notes.join('; ')) });
  else toast(title);
}

async function copy({ item, Target, Moved }: Restore) {
  // At its own path, the copy of a folder is a restore, which would fetch its former members.
  const target = await freePath(Target, item.isFolder, item.isFolder && Moved > 0);
  const said = await runJob('copy', { nodes: [pathInTime(item)], target });
  return { skipped: 0, note: /^done; (skipped .*)/s.exec(said)?.[1] };
}

async function restoreInPlace({ item, Target, NeedsConsent }: Restore) {
  const said = await runJob('restore-instant', {
    node: item.path,
    at: item.at,
    target: Target === item.path ? undefined : Target,
    intoShares: NeedsConsent,
  });
  const found = /, (\d+) skipped \((.*)\)/s.exec(said);
  return { skipped: Number(found?.[1] ?? 0), note: found?.[2] };
}
