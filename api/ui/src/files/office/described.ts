// Describes the frame's document as plain data, from which the page makes its printout.

import { wholeSheet, type Sheet } from './grid';
import type { Drawn, Printout } from './messages';

const CELLS_MAX = 200_000;

/** Returns `undefined` if the sheets have too many cells. */
export function describe(main: HTMLElement, sheets: Sheet[]): Printout | undefined {
  const styles = [...document.querySelectorAll('style')].map(({ textContent }) => textContent);
  if (!sheets.length) return { content: drawnOf(main), styles };
  const filled = sheets.map(withoutEmptyEnd).filter(({ rows }) => rows.length);
  const cellsOf = ({ rows }: Sheet) =>
    rows.length * rows.reduce((most, row) => Math.max(most, row.length), 0);
  if (filled.reduce((sum, sheet) => sum + cellsOf(sheet), 0) > CELLS_MAX) return;
  const book = document.createElement('main');
  for (const sheet of filled) {
    const title = Object.assign(document.createElement('h3'), { textContent: sheet.name });
    book.appendChild(document.createElement('section')).append(title, ...wholeSheet(sheet));
  }
  return { content: drawnOf(book), styles };
}

/** Programs save formats for empty cells far beyond the values, which would fill blank pages. */
function withoutEmptyEnd(sheet: Sheet): Sheet {
  const rows = sheet.rows.map((row) => row.slice(0, row.findLastIndex((cell) => cell?.text) + 1));
  return { ...sheet, rows: rows.slice(0, rows.findLastIndex((row) => row?.length) + 1) };
}

function drawnOf(node: Node): Drawn {
  if (node instanceof Text) return node.data;
  if (!(node instanceof Element) || node.localName === 'style') return '';
  return {
    tag: node.localName,
    attributes: Object.fromEntries([...node.attributes].map(({ name, value }) => [name, value])),
    children: [...node.childNodes].map(drawnOf),
  };
}
