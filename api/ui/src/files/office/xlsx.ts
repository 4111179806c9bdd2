// Reads the sheets of an Excel workbook. A formula shows the result that was saved with it.

import { format, formatColor, isDateFormat } from 'numfmt';
import { COLUMNS_MAX, ROWS_MAX, type Cell, type Sheet } from './grid';
import type { Omission } from './messages';
import { all, attribute, first, isSet, relationOf, type MainPart, type Parts } from './parts';
import { libraryLocale } from './xlsx-region';
import { cellFormats, type CellFormat } from './xlsx-styles';

const PIXELS_PER_DIGIT = 8;
const PIXELS_PER_POINT = 4 / 3;
const DAYS_FROM_1900_TO_1904 = 1462;

interface Workbook {
  strings: string[];
  formats: CellFormat[];
  dayOffset: number;
  locale: string;
  omissions: Set<Omission>;
}

export async function readXlsx(
  parts: Parts,
  { root, related }: MainPart,
  locale: string,
): Promise<Sheet[]> {
  const part = (type: string) => parts.optional(related.get(type));
  const book = {
    strings: all(await part('sharedStrings'), 'si').map(textOf),
    formats: cellFormats(await part('styles'), await part('theme'), locale),
    dayOffset: isSet(first(root, 'workbookPr'), 'date1904') ? DAYS_FROM_1900_TO_1904 : 0,
    locale: libraryLocale(locale),
    omissions: parts.omissions,
  };
  if (parts.has(/comment/i)) parts.omissions.add('comments');
  const sheets = [];
  for (const listed of all(root, 'sheet')) {
    if (/hidden/i.test(attribute(listed, 'state') ?? '')) {
      parts.omissions.add('hidden');
      continue;
    }
    const path = related.get(relationOf(listed)) ?? '';
    const drawing = await parts.optional((await parts.relations(path)).get('drawing'));
    if (drawing?.childElementCount) parts.omissions.add('drawings');
    sheets.push({
      ...readSheet(await parts.required(path), book),
      name: attribute(listed, 'name') ?? '',
    });
  }
  return sheets;
}

const textOf = (string: Element) =>
  all(string, 't:not(rPh t)')
    .map(({ textContent }) => textContent)
    .join('')
    .replace(/_x([\da-f]{4})_/gi, (_, code: string) => String.fromCharCode(parseInt(code, 16)));

/** Turns an address such as `B7` into numbers that count from 0. */
function placeOf(address: string) {
  const letters = [...address.replace(/[^A-Z]/g, '')];
  const column = letters.reduce((sum, letter) => sum * 26 + letter.charCodeAt(0) - 64, 0) - 1;
  return { column, row: Number(address.replace(/\D/g, '')) - 1 };
}

function readSheet(source: Element, book: Workbook) {
  const [rows, heights]: [Cell[][], number[]] = [[], []];
  let row = -1;
  for (const line of all(source, 'sheetData > row')) {
    row = Number(line.getAttribute('r') ?? row + 2) - 1;
    const height = Number(line.getAttribute('ht') ?? NaN) * PIXELS_PER_POINT;
    if (row < ROWS_MAX) heights[row] = isSet(line, 'hidden') ? 0 : height;
    let column = -1;
    for (const element of line.children) {
      column = element.hasAttribute('r') ? placeOf(element.getAttribute('r')!).column : column + 1;
      if (row < ROWS_MAX && column < COLUMNS_MAX)
        (rows[row] ??= [])[column] = readCell(element, book);
      else if (element.textContent) book.omissions.add('rest');
    }
  }
  for (const merged of all(source, 'mergeCell')) {
    const [from, to = from] = (attribute(merged, 'ref') ?? '').split(':').map(placeOf);
    const spans = { rowSpan: to.row - from.row + 1, colSpan: to.column - from.column + 1 };
    Object.assign(rows[from.row]?.[from.column] ?? {}, spans);
  }
  const widths = widthsOf(source);
  if (widths.includes(0) || heights.includes(0)) book.omissions.add('hidden');
  if (first(source, 'conditionalFormatting, sparkline')) book.omissions.add('rules');
  return { rows, widths, heights };
}

function widthsOf(source: Element) {
  const usual = Number(attribute(first(source, 'sheetFormatPr'), 'defaultColWidth')) || 10;
  const widths = Array<number>(COLUMNS_MAX).fill(usual);
  for (const run of all(source, 'cols > col')) {
    const [width, min, max] = ['width', 'min', 'max'].map((name) => Number(attribute(run, name)));
    widths.fill(isSet(run, 'hidden') ? 0 : width || usual, min - 1, max);
  }
  return widths.map((digits) => digits * PIXELS_PER_DIGIT);
}

function readCell(element: Element, book: Workbook): Cell {
  const { pattern = 'General', look } = book.formats[Number(element.getAttribute('s'))] ?? {};
  const [type, value] = [element.getAttribute('t') ?? 'n', first(element, 'v')?.textContent ?? ''];
  if (type === 'inlineStr') return { text: textOf(element), look };
  if (!value) {
    const formula = type !== 'str' && first(element, 'f');
    if (formula) book.omissions.add('formulas');
    return { text: formula ? `=${formula.textContent}` : '', look };
  }
  if (type === 's') return { text: book.strings[Number(value)] ?? '', look };
  if (type === 'b') return { text: value === '1' ? 'TRUE' : 'FALSE', look };
  if (type !== 'n') return { text: value, look };
  // Excel would round a long whole number, but here nobody could click on it to see the rest.
  if (pattern === 'General' && /^-?\d+$/.test(value)) return { text: value, isNumber: true, look };
  try {
    const isDay = book.dayOffset && isDateFormat(pattern) && /[dy]/i.test(pattern);
    const number = Number(value) + (isDay ? book.dayOffset : 0);
    const color = formatColor(pattern, number);
    const text = format(pattern, number, { locale: book.locale });
    return { text, isNumber: true, look: color ? { ...look, color: String(color) } : look };
  } catch {
    // The number is still right if its format is unknown.
    return { text: value, isNumber: true, look };
  }
}
