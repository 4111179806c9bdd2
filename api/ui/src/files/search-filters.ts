// The filters of the search, by their parameter in the address.

import { formatBytes } from '../core/format';
import type { Schema } from '../core/schema';
import { t } from '../language/language';
import { EXTENSIONS } from './item';

export type Counts = Schema<'skepSearchCounts'>;

interface Filter {
  label: string;
  options: Record<string, string>;
  /** Ages count back from `seconds`, the time that the search looks at. */
  conditions(value: string, seconds: number): object;
  count(value: string, counts: Counts): number | undefined;
}

const extensionsOf = (kind: string) =>
  EXTENSIONS[kind as keyof typeof EXTENSIONS]?.split(' ') ?? [];

/** The value of the filter `days` that asks for a range of dates, while both ends are open. */
export const ANY_DATES = '..';

/** Returns the conditions for `FROM..TO`, in the reader's time zone. To the server, 0 is no limit. */
function between(range: string) {
  const [from, to] = range.split(ANY_DATES);
  const secondsOf = (time: string) => Math.max(1, new Date(time).getTime() / 1000 || 0);
  return {
    MinDate: from ? secondsOf(`${from}T00:00:00`) : 0,
    MaxDate: to ? secondsOf(`${to}T23:59:59`) : 0,
  };
}

export const FILTERS: Record<string, Filter> = {
  kind: {
    label: t`Kind`,
    options: {
      folder: t`Folders`,
      text: t`Documents`,
      sheet: t`Spreadsheets`,
      pdf: 'PDF',
      image: t`Pictures`,
      video: t`Videos`,
      audio: t`Audio`,
      archive: t`Archives`,
    },
    conditions: (kind) =>
      kind === 'folder' ? { Type: 'COLLECTION' } : { Extension: extensionsOf(kind).join() },
    count: (kind, { Folders, Extensions }) =>
      kind === 'folder'
        ? Folders
        : extensionsOf(kind).reduce((sum, extension) => sum + (Extensions[extension] ?? 0), 0),
  },
  days: {
    label: t`Changed`,
    options: {
      1: t`In the last day`,
      7: t`In the last week`,
      31: t`In the last month`,
      365: t`In the last year`,
      [ANY_DATES]: t`Between two dates`,
    },
    conditions: (days, seconds) =>
      days.includes(ANY_DATES) ? between(days) : { MinDate: seconds - Number(days) * 86_400 },
    count: (days, { Days }) => Days[days],
  },
  size: {
    label: t`Size`,
    options: Object.fromEntries(
      [1e6, 1e8, 1e9].map((bytes) => [bytes, t`At least ${formatBytes(bytes)}`]),
    ),
    conditions: (MinSize) => ({ MinSize }),
    count: (bytes, { Sizes }) => Sizes[bytes],
  },
};
