import type { Item } from './item';

export interface Order {
  by: 'name' | 'size' | 'modified';
  descending: boolean;
}

export const BY_NAME: Order = { by: 'name', descending: false };

/** Removes case and accents. */
export const folded = (text: string) =>
  text
    .normalize('NFD')
    .replace(/[\u0300-\u036f]/g, '')
    .toLowerCase();

/** Prefixes each number with its length, so that "2" sorts before "10". */
const naturalKey = (name: string) =>
  folded(name).replace(
    /0*(\d+)/g,
    (_, digits) => `0${String.fromCharCode(digits.length)}${digits}`,
  );

/** Sorts with folders first. Plain keys keep the page responsive where `Intl.Collator` does not. */
export function sorted(items: Item[], { by, descending }: Order) {
  const sign = descending ? -1 : 1;
  return items
    .map((item) => ({ item, key: by === 'name' ? naturalKey(item.name) : item[by] }))
    .sort(
      (a, b) =>
        Number(b.item.isFolder) - Number(a.item.isFolder) ||
        (a.key < b.key ? -sign : a.key > b.key ? sign : 0),
    )
    .map(({ item }) => item);
}
