import { encodePath, get } from './api';
import { session, workspaceOf } from './session.svelte';

/** Looks up the id of the item at a path that somebody typed. */
export async function idAt(path: string) {
  return (await get<{ Node: { Uuid: string } }>(`/a/tree/stat/${encodePath(typedPath(path))}`)).Node
    .Uuid;
}

/** Turns "Common Files › Plans" or "/Common Files/Plans" into `common-files/Plans`. */
export function typedPath(text: string) {
  const [first = '', ...names] = text.split(/\/| › /).filter(Boolean);
  const named = session.workspaces.filter(
    ({ label }) => label.toLowerCase() === first.trim().toLowerCase(),
  );
  // Anybody can name a cell after a workspace.
  const found = workspaceOf(first) ?? named.find(({ isCell }) => !isCell) ?? named[0];
  return [found?.slug ?? first, ...names].join('/');
}
