// Sorts and filters in small steps, so that a caller can keep the page responsive in between.

import type { Item } from './item';

export interface Order {
  by: 'name' | 'size' | 'modified';
  descending: boolean;
  /** Sorts folders among the files instead of before them. */
  isMixed?: boolean;
}

export type Steps = Generator<void, Item[]>;

export const BY_NAME: Order = { by: 'name', descending: false };

const STEP_ITEMS = 1024;

/** Removes case and accents. */
export const folded = (text: string) =>
  (/[^ -~]/.test(text)
    ? text.normalize('NFD').replace(/[\u0300-\u036f]/g, '')
    : text
  ).toLowerCase();

/** Returns the folded name, which an item keeps once it has been computed. */
export const keyOf = (item: Item) => (item.key ||= folded(item.name));

const ZERO = 48;
const isDigit = (text: string, at: number) => at < text.length && (text.charCodeAt(at) ^ ZERO) < 10;

/** Compares numbers by their value, so "2" comes before "10". `Intl.Collator` is much slower. */
function compareNaturally(a: string, b: string) {
  let i = 0;
  let j = 0;
  while (i < a.length && j < b.length) {
    let difference = 0;
    if (isDigit(a, i) && isDigit(b, j)) {
      while (i < a.length && a.charCodeAt(i) === ZERO) i++;
      while (j < b.length && b.charCodeAt(j) === ZERO) j++;
      for (; isDigit(a, i) && isDigit(b, j); i++, j++)
        difference ||= a.charCodeAt(i) - b.charCodeAt(j);
      if (isDigit(a, i)) return 1;
      if (isDigit(b, j)) return -1;
    } else difference = a.charCodeAt(i++) - b.charCodeAt(j++);
    if (difference) return difference;
  }
  return a.length - i - (b.length - j);
}

type Comparison = (a: Item, b: Item) => number;

function comparison({ by, descending, isMixed }: Order): Comparison {
  const sign = descending ? -1 : 1;
  return (a, b) => {
    if (a.isFolder !== b.isFolder && !isMixed) return a.isFolder ? -1 : 1;
    return sign * (by === 'name' ? compareNaturally(keyOf(a), keyOf(b)) : a[by] - b[by]);
  };
}

/** Sorts a short list at once. */
export const sorted = (items: Item[], order: Order) => items.toSorted(comparison(order));

/** Sorts like `sorted`, by merging. */
export function* sorting(items: Item[], order: Order): Steps {
  const compare = comparison(order);
  let runs: Item[][] = [];
  for (let from = 0; from < items.length; from += STEP_ITEMS) {
    if (from > 0) yield;
    runs.push(items.slice(from, from + STEP_ITEMS).sort(compare));
  }
  while (runs.length > 1) {
    const longer = [];
    for (let run = 0; run < runs.length; run += 2)
      longer.push(yield* merging(runs[run], runs[run + 1] ?? [], compare));
    runs = longer;
  }
  return runs[0] ?? [];
}

function* merging(left: Item[], right: Item[], compare: Comparison): Steps {
  const merged: Item[] = [];
  let [i, j] = [0, 0];
  // Listings arrive almost sorted, so one comparison often places a whole stretch.
  const STRETCH = 32;
  function step() {
    const end = merged.length + STEP_ITEMS;
    while (merged.length < end && i < left.length && j < right.length) {
      if (
        i % STRETCH === 0 &&
        i + STRETCH < left.length &&
        compare(left[i + STRETCH], right[j]) <= 0
      )
        merged.push(...left.slice(i, (i += STRETCH)));
      else if (
        j % STRETCH === 0 &&
        j + STRETCH < right.length &&
        compare(left[i], right[j + STRETCH]) > 0
      )
        merged.push(...right.slice(j, (j += STRETCH)));
      else merged.push(compare(left[i], right[j]) <= 0 ? left[i++] : right[j++]);
    }
  }
  while (i < left.length && j < right.length) yield step();
  return merged.concat(left.slice(i), right.slice(j));
}

export function* filtering(items: Item[], isWanted?: (item: Item) => unknown): Steps {
  if (!isWanted) return items;
  const wanted: Item[] = [];
  for (let from = 0; from < items.length; from += STEP_ITEMS) {
    if (from > 0) yield;
    wanted.push(...items.slice(from, from + STEP_ITEMS).filter(isWanted));
  }
  return wanted;
}
