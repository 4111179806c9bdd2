// Reloads the page if one of its scripts is missing, which happens after an upgrade.
//
// Invariant: the page reloads at most once in `RELOAD_PAUSE_MS`, and never over unfinished work.

import { connection, responds } from './nodes.svelte';
import { recall, remember } from './storage';

const RELOAD_PAUSE_MS = 600_000;
const FIELDS = 'textarea, input:not([type=checkbox], [type=radio], [type=range], [readonly])';

/** `isOutdated` is true if a reload is needed, but has to wait for the person. */
export const release = $state({ isOutdated: false });

const isEditing = () =>
  connection.unsettled > 0 ||
  !!document.querySelector('dialog:modal form') ||
  [...document.querySelectorAll<HTMLInputElement>(FIELDS)].some(({ value }) => value);

export async function onMissingScript(isUploading: () => boolean) {
  // A failed node cannot serve a new page either, and this one still works through other nodes.
  if (!(await responds(location.origin))) return;
  const nowMs = Date.now();
  if (nowMs - recall('reloadedAtMs', 0) < RELOAD_PAUSE_MS) return;
  if (isUploading() || isEditing()) return void (release.isOutdated = true);
  remember('reloadedAtMs', nowMs);
  // Without storage, nothing would stop the next reload.
  if (recall('reloadedAtMs', 0) === nowMs) location.reload();
}
