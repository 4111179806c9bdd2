// Changes to files and folders. Each marks its rows while it runs, and throws if it is refused.

import { pause, post, put, query } from '../core/api';
import { toast } from '../core/overlays.svelte';
import type { Schema } from '../core/schema';
import { t } from '../language/language';
import { Consent } from '../sharing/publishing';
import { changed } from './changes';
import { describe, nameOf, parentOf, splitName, topFolderOf, type Item } from './item';
import { ifMissing, stat } from './listing';
import { whileSaving, type Forecast } from './pending';

export const PATHS_PER_REQUEST = 1000;
const JOB_POLL_MS = 300;

export const leaves: Forecast = () => undefined;

export async function change(
  items: Item[],
  text: string,
  send: (some: Item[]) => Promise<unknown>,
  forecast?: Forecast,
) {
  try {
    await whileSaving(items, { text, forecast }, async () => {
      // A request stays within one datasource, and each root of a workspace may be in another.
      for (const group of Map.groupBy(items, topFolderOf).values())
        for (let from = 0; from < group.length; from += PATHS_PER_REQUEST)
          await send(group.slice(from, from + PATHS_PER_REQUEST));
    });
  } finally {
    new Set(items.map(({ path }) => parentOf(path) || path)).forEach(changed);
  }
}

const batch = (Operations: object[]) => post('/a/tree/batch', { Operations });

/** Applies a step to each item, unless one has been replaced since the person saw it. */
export function batchIfSame(items: Item[], stepOf: (item: Item, index: number) => object) {
  return batch(
    items.map((item, index) => ({
      Path: item.path,
      Uuid: item.id,
      // A folder's ETag changes with everything below it.
      IfMatch: item.isFolder ? '' : item.etag,
      ...stepOf(item, index),
    })),
  );
}

export async function runJob(name: string, parameters: object, onqueued?: (id: string) => void) {
  const { JobUuid } = await put<{ JobUuid: string }>(`/a/jobs/user/${name}`, {
    JsonParameters: JSON.stringify(parameters),
  });
  onqueued?.(JobUuid);
  return endOfJob(JobUuid);
}

export async function endOfJob(id: string) {
  for (;;) {
    await pause(JOB_POLL_MS);
    const { Jobs } = await query<Schema<'restUserJobsCollection'>>('/a/jobs/user', {
      JobIDs: [id],
    });
    const task = Jobs[0]?.Tasks[0];
    if (task?.Status === 'Finished') return task.StatusMessage ?? '';
    if (!task?.CanStop)
      throw new Error(task?.StatusMessage || t`The job was stopped`, { cause: task?.ErrorCode });
  }
}

export async function createFolder(Path: string, Recursive = false) {
  await post('/a/tree/create', { Nodes: [{ Path, Type: 'COLLECTION' }], Recursive });
  changed(Path);
}

export function rename(item: Item, name: string) {
  const target = `${parentOf(item.path)}/${name}`;
  return change(
    [item],
    t`Renaming…`,
    () => batchIfSame([item], () => ({ Type: 'MOVE', Target: target })),
    // Until the server agrees, the new path may be that of another item.
    (old, isConfirmed) => ({ ...old, name, key: '', path: isConfirmed ? target : old.path }),
  );
}

export const remove = (items: Item[], RemovePermanently: boolean) =>
  change(
    items,
    t`Deleting…`,
    (some) => batchIfSame(some, () => ({ Type: 'DELETE', RemovePermanently })),
    leaves,
  );

export async function recycle(items: Item[]) {
  // The script must be there when the person presses "Undo", and perhaps leaves at once.
  const undoing = import('./bin-restore');
  undoing.catch(() => {});
  await remove(items, false);
  toast(t`${describe(items)} moved to the recycle bin`, async () =>
    (await undoing).undoRecycling(items),
  );
}

export async function deletePermanently(items: Item[]) {
  await remove(items, true);
  toast(t`${describe(items)} deleted permanently`);
}

/** Returns `path`, with a number in its name if it is taken or must be avoided. */
export async function freePath(path: string, isFolder = false, isAvoided = false) {
  const { stem, extension } = splitName({ name: nameOf(path), isFolder });
  let free = path;
  for (
    let number = 2;
    (isAvoided && free === path) || (await stat(free).catch(ifMissing));
    number++
  ) {
    free = `${parentOf(path)}/${stem} (${number})${extension}`;
  }
  return free;
}

/** Sets a note, or removes it if `value` is empty or false. */
export const setNote = (items: Item[], Namespace: string, value: string | boolean) =>
  change(
    items,
    t`Saving…`,
    (some) =>
      put('/a/user-meta/update', {
        Operation: value ? 'PUT' : 'DELETE',
        MetaDatas: some.map(({ id }) => ({
          NodeUuid: id,
          Namespace,
          JsonValue: JSON.stringify(value),
        })),
      }),
    // Nobody should rely on a lock that they do not have yet.
    Namespace === 'content_lock'
      ? undefined
      : (item) => ({ ...item, notes: { ...item.notes, [Namespace]: JSON.stringify(value) } }),
  );

export async function restoreVersion(item: Item) {
  if (!(await new Consent().isGivenFor([item.path]))) return false;
  await change([item], t`Restoring…`, () =>
    batch([{ Type: 'REVERT', Path: item.path, Uuid: item.id, VersionId: item.version }]),
  );
  toast(t`${item.name} restored as a new version`);
}
