// Shows changes before the server has confirmed them.
//
// Invariant: a listing itself is never edited. A refused change is rolled back by dropping it here.

import { SvelteSet } from 'svelte/reactivity';
import type { Item } from './item';
import type { Listing } from './listing';

/** Returns an item as it will be after a change, or `undefined` if it leaves its folder. */
export type Forecast = (item: Item, isConfirmed: boolean) => Item | undefined;

interface PendingChange {
  /** The items' paths before the change, by their ids. */
  paths: Map<string, string>;
  text: string;
  forecast?: Forecast;
  confirmedAtMs: number;
}

/** A confirmed change still applies to older listings, which are replaced within this time. */
const KEPT_MS = 60_000;

const running = new SvelteSet<PendingChange>();
const confirmed = new SvelteSet<PendingChange>();

export const isSaving = () => running.size > 0;

/** Returns the text for a change to this item that is still running. */
export const pendingText = (item: Item) =>
  [...running].find(({ paths }) => paths.has(item.id))?.text;

/** Marks the items, and shows their forecast, while `save` runs. */
export async function whileSaving(
  items: Item[],
  { text, forecast }: Pick<PendingChange, 'text' | 'forecast'>,
  save: () => Promise<void>,
) {
  const paths = new Map(items.map(({ id, path }) => [id, path]));
  const change = { paths, text, forecast, confirmedAtMs: Infinity };
  running.add(change);
  try {
    await save();
    change.confirmedAtMs = performance.now();
    confirmed.add(change);
    setTimeout(() => confirmed.delete(change), KEPT_MS);
  } finally {
    running.delete(change);
  }
}

/** Returns a listing's items with the changes that it may not contain yet. */
export function expectedItems({ folder, items, requestedAtMs }: Listing) {
  for (const { paths, forecast, confirmedAtMs } of [...confirmed, ...running]) {
    if (!forecast || folder.at || confirmedAtMs <= requestedAtMs) continue;
    items = items
      .map((item) =>
        paths.get(item.id) === item.path ? forecast(item, confirmedAtMs < Infinity) : item,
      )
      .filter((item) => item !== undefined);
  }
  return items;
}
