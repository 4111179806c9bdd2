// The filters of the search, by their parameter in the address.

import { formatBytes } from '../core/format';
import { nowSeconds } from '../core/forms';
import { t } from '../language/language';
import { EXTENSIONS } from './item';

interface Filter {
  label: string;
  options: Record<string, string>;
  conditions(value: string): object;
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
      kind === 'folder'
        ? { Type: 'COLLECTION' }
        : { Extension: EXTENSIONS[kind as keyof typeof EXTENSIONS]?.replaceAll(' ', ',') },
  },
  days: {
    label: t`Changed`,
    options: {
      1: t`In the last day`,
      7: t`In the last week`,
      31: t`In the last month`,
      365: t`In the last year`,
    },
    conditions: (days) => ({ MinDate: nowSeconds() - Number(days) * 86_400 }),
  },
  size: {
    label: t`Size`,
    options: Object.fromEntries(
      [1e6, 1e8, 1e9].map((bytes) => [bytes, t`At least ${formatBytes(bytes)}`]),
    ),
    conditions: (MinSize) => ({ MinSize }),
  },
};
