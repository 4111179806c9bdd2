// Remembers open uploads, so that they can continue after the page was closed.

import { del, encodePath } from '../core/api';
import { session } from '../core/session.svelte';
import { recall, remember } from '../core/storage';
import { dropSource } from './sources';

export interface Unfinished {
  id: string;
  path: string;
  /** The ids of the folders that must still be above the file. */
  within: string[];
  /** The part of the file that is stored, from 0 to 1. */
  share: number;
  usedAtMs: number;
}

const LEASE_MS = 24 * 3_600_000;
const key = () => `uploads.${session.user.id}`;
const without = (id: string) => unfinished().filter((upload) => upload.id !== id);

export const unfinished = () =>
  recall<Unfinished[]>(key(), []).filter(({ usedAtMs }) => Date.now() - usedAtMs < LEASE_MS);
export const note = (upload: Omit<Unfinished, 'usedAtMs'>) =>
  remember(key(), [...without(upload.id), { ...upload, usedAtMs: Date.now() }]);
export const uploadUrl = (id: string, path: string) => `/a/skep/uploads/${id}/${encodePath(path)}`;

export function forget(id: string) {
  remember(key(), without(id));
  void dropSource(id);
}

/** Frees an upload's parts. If that fails, they expire by themselves. */
export function discard(id: string, path: string) {
  forget(id);
  del(uploadUrl(id, path)).catch(() => {});
}
