// A very large folder is read one stretch at a time, in the server's order.

import { list, STRETCH_ITEMS, type Stretch } from './listing';

/** Connects a list to a folder of which it has only a stretch. */
export interface Paging extends Stretch {
  /** The name, or its beginning, to which the list should jump. */
  sought: string;
  /** Asks for the stretch around an index. */
  show(index: number): void;
  find(name: string, signal: AbortSignal): Promise<number>;
}

/** Compares as the server does, by UTF-8. Strings themselves are compared by UTF-16. */
function isBefore(name: string, other: string) {
  const [left, right] = [name, other].map((text) => new TextEncoder().encode(text));
  const at = right.findIndex((byte, index) => byte !== left[index]);
  return at >= 0 && (left[at] ?? -1) < right[at];
}

/** Returns the number of items that come before a name, by binary search. */
export async function indexOfName(
  { path, at, total }: { path: string; at: string; total: number },
  name: string,
  signal: AbortSignal,
) {
  async function countBefore(skip: number, limit: number) {
    const { items } = await list(path, { at, signal, range: { skip, limit } });
    return items.filter((item) => isBefore(item.name, name)).length;
  }
  let [low, high] = [0, total];
  while (high - low > STRETCH_ITEMS) {
    const middle = Math.floor((low + high) / 2);
    if (await countBefore(middle, 1)) low = middle + 1;
    else high = middle;
  }
  return low + (await countBefore(low, STRETCH_ITEMS));
}
