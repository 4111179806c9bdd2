// Asks the server what restores would do, and the person whether they may reach new readers.

import { query } from '../core/api';
import { formatList, plural } from '../core/format';
import { confirm } from '../core/overlays.svelte';
import type { Schema } from '../core/schema';
import { t } from '../language/language';
import { describe, locationOf, type Item } from './item';

const PATHS_PER_REQUEST = 100;
const FOLDERS_NAMED_MAX = 3;

export type Restore = Schema<'skepRestoreEffect'> & { item: Item };

/** Previews items of one past instant, or of recycle bins. */
export async function previewRestores(items: Item[], InPlace = true, signal?: AbortSignal) {
  const restores: Restore[] = [];
  for (let from = 0; from < items.length; from += PATHS_PER_REQUEST) {
    const some = items.slice(from, from + PATHS_PER_REQUEST);
    const { Effects } = await query<Schema<'skepRestorePreview'>>(
      '/a/skep/restore/preview',
      { Paths: some.map(({ path }) => path), At: some[0].at ?? '', InPlace },
      { signal },
    );
    restores.push(...Effects.map((effect, index) => ({ ...effect, item: some[index] })));
  }
  return restores;
}

export const itemsOf = (restores: Restore[]) => restores.map(({ item }) => item);

/** Names the folders that get the items. */
export function foldersOf(restores: Restore[]) {
  const folders = [...new Set(restores.map(({ Target }) => locationOf(Target)))];
  return folders.length > FOLDERS_NAMED_MAX
    ? plural(folders.length, 'folder')
    : formatList(folders);
}

/** Returns false if the person declines the restores that need consent. */
export async function mayShare(restores: Restore[]) {
  const asked = restores.filter(({ NeedsConsent }) => NeedsConsent);
  if (asked.length === 0) return true;
  return confirm({
    title: t`Restore ${describe(itemsOf(asked))}`,
    text: `${t`This restores to ${foldersOf(asked)}.`} ${t`This puts contents where more people can see them, such as a cell or link that was created later.`}`,
    action: t`Restore and share`,
    danger: true,
  });
}
