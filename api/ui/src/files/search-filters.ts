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
    },
    conditions: (days, seconds) => ({ MinDate: seconds - Number(days) * 86_400 }),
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
