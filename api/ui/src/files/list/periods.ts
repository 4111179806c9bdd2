// Divides items that are sorted by date into this week and calendar months, in local time.

import type { Item } from '../item';
import type { Order } from '../order';
import type { Group } from './layout';

export interface Period extends Group {
  /** A month is counted from January of the year 0. */
  key: 'folders' | 'week' | number;
}

/** Returns `undefined` unless the items are sorted by date. They lag behind a new `order`. */
export function periodsOf(items: Item[], { by, descending, isMixed }: Order, now: Date) {
  if (by !== 'modified' || items.length === 0) return;
  const monday = now.getDate() - ((now.getDay() + 6) % 7);
  const [weekStart, weekEnd] = [monday, monday + 7].map(
    (day) => new Date(now.getFullYear(), now.getMonth(), day).getTime() / 1000,
  );

  function keyOf({ isFolder, modified }: Item): Period['key'] {
    if (isFolder && !isMixed) return 'folders';
    if (modified >= weekStart && modified < weekEnd) return 'week';
    const date = new Date(modified * 1000);
    return date.getFullYear() * 12 + date.getMonth() || 0;
  }

  const periods: Period[] = [];
  for (let index = 0; index < items.length; index++) {
    const [key, last] = [keyOf(items[index]), periods.at(-1)];
    if (last && last.key !== 'folders') {
      const step = items[index].modified - items[index - 1].modified;
      if (descending ? step > 0 : step < 0) return;
    }
    if (last?.key === key) last.end++;
    else periods.push({ key, start: index, end: index + 1 });
  }
  return periods;
}
