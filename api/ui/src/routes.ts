import type { Component } from 'svelte';
import Favourites from './files/Favourites.svelte';
import Files from './files/Files.svelte';

/** The screens by first path segment. `SCREENS` in `api/src/pages/page.rs` must list them too. */
export const screens: Record<string, () => Promise<{ default: Component }>> = {
  f: async () => ({ default: Files }),
  favourites: async () => ({ default: Favourites }),
  search: () => import('./files/Search.svelte'),
  cells: () => import('./sharing/Cells.svelte'),
  item: () => import('./files/ItemLink.svelte'),
  bin: () => import('./files/Bin.svelte'),
  recent: () => import('./files/Recent.svelte'),
  links: () => import('./sharing/Links.svelte'),
  contacts: () => import('./people/Contacts.svelte'),
  activity: () => import('./activity/Activity.svelte'),
  me: () => import('./settings/Settings.svelte'),
  admin: () => import('./admin/Admin.svelte'),
};

/**
 * Loads the other screens ahead, because scripts can only come from a node that may fail later.
 *
 * Invariant: a few files load at a time, so that the browser keeps connections for the person's
 * requests. That is why the console, which imports the most, comes last.
 */
export async function preloadScreens(hasConsole: boolean) {
  const { admin, ...others } = screens;
  const loads: (() => Promise<unknown>)[] = [
    () => import('./sharing/LinkDialog.svelte'),
    () => import('./files/fields/library'),
    () => import('./people/ExternalDialog.svelte'),
    () => import('./upload/extract/ExtractDialog.svelte'),
    () => import('./sharing/AddToCellDialog.svelte'),
    () => import('./files/panel/IndexEnd.svelte'),
    () => import('./files/unlocking'),
    async () => void (await import('./files/bin-restore')).reportUnseenJobs(),
    () => import('./files/time/RestoreDialog.svelte'),
    () => import('./undo/Undo.svelte'),
    () => import('./files/preview/readers'),
    () => import('./files/preview/Archive.svelte'),
    () => import('./files/preview/Compare.svelte'),
    () => import('./files/preview/markup'),
    () => import('./files/preview/markdown'),
    ...Object.values(others),
  ];
  if (hasConsole)
    loads.push(
      () => import('./admin/operations/BackupState.svelte'),
      admin,
      () => import('./admin/people/ImportDialog.svelte'),
      () => import('./admin/access/GrantDialog.svelte'),
      () => import('./admin/sign-in/ConnectorDialog.svelte'),
    );
  for (const load of loads) await load().catch(() => {});
}
