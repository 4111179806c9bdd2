// Reads the report of all shares, and gives administrators their actions on its rows.

import { get, query, request, saveBlob } from '../../core/api';
import { dayOf, debounced, nowSeconds } from '../../core/forms';
import { report, type MenuEntry } from '../../core/overlays.svelte';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';
import { openShare, showVisibility } from '../../sharing/commands';
import { deleteCell, turnOff } from '../../sharing/ending';
import type { Cell, Link } from '../../sharing/shares';

export type ShareRow = Schema<'skepShareRow'>;
type Filter = Partial<Schema<'skepShareReportRequest'>>;
export type Page = Schema<'skepShareReport'>;

const PATH = '/a/skep/share/report';
const PAGE_SIZE = 50;

/** Fills a page. An answer ends early if the server has looked at many shares. */
async function readPage(filter: Filter, Cursor: string, signal: AbortSignal) {
  const page = await debounced<Page>(PATH, { ...filter, Cursor, Limit: PAGE_SIZE }, signal);
  while (page.Cursor && page.Shares.length < PAGE_SIZE) {
    const rest = { ...filter, Cursor: page.Cursor, Limit: PAGE_SIZE - page.Shares.length };
    const more = await query<Page>(PATH, rest, { signal });
    page.Shares.push(...more.Shares);
    page.Cursor = more.Cursor;
  }
  return page;
}

/** A page of the filtered report. `cursors` has the starts of the pages that are known so far. */
export interface Position {
  filter: Filter;
  index: number;
  cursors: string[];
}

/** Reads on to a page whose start may not be known yet. It stops at the last one. */
export async function readPageAt(
  { filter, index: wanted, cursors }: Position,
  signal: AbortSignal,
) {
  for (let index = Math.min(wanted, cursors.length - 1); ; index++) {
    const page = await readPage(filter, cursors[index], signal);
    signal.throwIfAborted();
    cursors.length = index + 1;
    if (page.Cursor) cursors.push(page.Cursor);
    if (index === wanted || !page.Cursor) return { page, index };
  }
}

export const exportShares = (body: Filter) =>
  report(t`The shares weren’t exported`, async () => {
    const response = await request('POST', `${PATH}/export`, { body, onlyReads: true });
    saveBlob(await response.blob(), `shares-${dayOf(nowSeconds())}.csv`);
  });

export function actionsOn({ Uuid, Kind, Label }: ShareRow): (MenuEntry | false)[] {
  const withCard = (show: (share: Cell | Link) => void) => () =>
    report(t`That didn't work`, async () => show(await get(`/a/share/${Kind}/${Uuid}`)));
  const named = { Uuid, Label, Slug: '' };
  const isCell = Kind === 'cell';
  return [
    Kind !== 'bucket' && {
      label: isCell ? t`Edit cell` : t`Edit link`,
      icon: 'edit',
      run: withCard(openShare),
    },
    Kind !== 'bucket' && { label: t`Visibility`, icon: 'eye', run: withCard(showVisibility) },
    isCell
      ? { label: t`Delete cell`, icon: 'bin', danger: true, run: () => deleteCell(named) }
      : { label: t`Turn off link`, icon: 'close', danger: true, run: () => turnOff(named) },
  ];
}
