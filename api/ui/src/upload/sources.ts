// Keeps the file handles of open uploads, so that they can continue without being chosen again.
// Only some browsers have handles, and only for dropped files on a secure origin.

import { session } from '../core/session.svelte';

/** A dropped file or folder, and the names that lead from it to a file. */
export interface Source {
  handle: FileSystemHandle;
  below: string[];
}

type DroppedItem = DataTransferItem & {
  getAsFileSystemHandle?(): Promise<FileSystemHandle | null>;
};
type GuardedHandle = FileSystemHandle & { requestPermission?(): Promise<PermissionState> };

const STORE = 'sources';

export async function handleOf(item: DroppedItem) {
  if (isSecureContext) return item.getAsFileSystemHandle?.().catch(() => null);
}

/** Asks the person for permission if the browser needs it, so it must run after a click. */
export async function fileOf({ handle, below }: Source) {
  await (handle as GuardedHandle).requestPermission?.();
  if (handle.kind === 'file') return (handle as FileSystemFileHandle).getFile();
  let folder = handle as FileSystemDirectoryHandle;
  for (const name of below.slice(0, -1)) folder = await folder.getDirectoryHandle(name);
  return (await folder.getFileHandle(below.at(-1)!)).getFile();
}

export const keepSource = (id: string, source: Source) => inStore((store) => store.put(source, id));
export const dropSource = (id: string) => inStore((store) => store.delete(id));

/** Returns the sources of these uploads by id, and drops those of all others. */
export async function sourcesOf(ids: () => string[]) {
  const sources: Record<string, Source | undefined> = {};
  for (const id of ((await inStore((store) => store.getAllKeys())) ?? []).map(String)) {
    if (ids().includes(id)) sources[id] = await inStore<Source>((store) => store.get(id));
    else await dropSource(id);
  }
  return sources;
}

/** Runs one request. Returns `undefined` if the storage is full or turned off. */
async function inStore<T>(begin: (store: IDBObjectStore) => IDBRequest<T>) {
  let database: IDBDatabase | undefined;
  try {
    const opening = indexedDB.open(`skep.uploads.${session.user.id}`);
    opening.onupgradeneeded = () => opening.result.createObjectStore(STORE);
    database = await resultOf(opening);
    return await resultOf(begin(database.transaction(STORE, 'readwrite').objectStore(STORE)));
  } catch {
    return undefined;
  } finally {
    database?.close();
  }
}

const resultOf = <T>(request: IDBRequest<T>) =>
  new Promise<T>((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
