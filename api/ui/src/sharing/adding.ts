// Adds items to a cell. They stay where they are.

import { put } from '../core/api';
import { changed } from '../core/changes.svelte';
import { openDialog } from '../core/overlays.svelte';
import type { Workspace } from '../core/session.svelte';
import type { Item } from '../files/item';
import { reread, type Cell } from './shares';

let last: Promise<unknown> = Promise.resolve();

/** Asks for the cell or for the items, whichever is missing. */
export async function askToAdd(known: { cell?: Workspace; items?: Item[] }) {
  openDialog((await import('./AddToCellDialog.svelte')).default, known);
}

/** Waits for earlier calls, because the server refuses a change that another has overtaken. */
export function addToCell(Uuid: string, items: { id?: string; path: string }[]) {
  async function add() {
    const { share, headers } = await reread({ Uuid } as Cell);
    const RootNodes = [
      ...share.RootNodes.map(({ Uuid }) => ({ Uuid })),
      ...items.map(({ id, path }) => ({ Uuid: id, Path: path })),
    ];
    await put(
      '/a/share/cell',
      { Room: { Uuid, Description: share.Description, RootNodes } },
      { headers },
    );
    changed();
  }
  return (last = last.then(add, add));
}
