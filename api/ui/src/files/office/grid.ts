// Draws a sheet as a table. More rows are added as the reader scrolls.

export const ROWS_MAX = 50_000;
export const COLUMNS_MAX = 256;
const CELLS_AT_ONCE = 3000;
const LONG_TEXT_LETTERS = 70;
const NUMBERS_WIDTH = 48;
const COLUMN_WIDTH = 72;
const BAND_PIXELS = 920;

export type Look = Partial<Record<keyof CSSStyleDeclaration, string>>;

export interface Cell {
  text: string;
  isNumber?: boolean;
  look?: Look;
  rowSpan?: number;
  colSpan?: number;
}

/** All arrays may have holes. Sizes are in pixels, and 0 hides a row or a column. */
export interface Sheet {
  name: string;
  rows: Cell[][];
  /** Without widths, the columns fit their contents. */
  widths?: number[];
  heights?: number[];
}

const lettersOf = (column: number): string =>
  column < 0
    ? ''
    : lettersOf(Math.floor(column / 26) - 1) + String.fromCharCode(65 + (column % 26));

const heading = (textContent: string, scope: string) =>
  Object.assign(document.createElement('th'), { textContent, scope });

const visible = (sizes: number[] | undefined, start: number, length = 1) =>
  Array.from({ length }, (_, index) => start + index).filter((place) => sizes?.[place] !== 0);

function columnsOf(sheet: Sheet) {
  const widthOf = (row: Cell[]) => row.length - 1 + (row.at(-1)?.colSpan ?? 1);
  const width = sheet.rows.reduce((most, row) => Math.max(most, widthOf(row)), 1);
  return visible(sheet.widths, 0, Math.min(width, COLUMNS_MAX));
}

/** Draws all rows for printing, in one table for each band of columns that fits on paper. */
export function wholeSheet(sheet: Sheet) {
  const bands: number[][] = [];
  let room = 0;
  for (const column of columnsOf(sheet)) {
    const width = sheet.widths?.[column] ?? 1.5 * COLUMN_WIDTH;
    if (width > room) {
      bands.push([]);
      room = BAND_PIXELS;
    }
    bands.at(-1)!.push(column);
    room -= width;
  }
  return bands.map((columns) => {
    const table = emptyTable(sheet, columns);
    // On paper, a text wraps where it would run on.
    table.classList.remove('sized');
    const body = table.createTBody();
    const coveredUntil: number[] = [];
    for (const row of visible(sheet.heights, 0, sheet.rows.length))
      body.append(drawRow(sheet, row, columns, coveredUntil));
    return table;
  });
}

export function drawSheet(sheet: Sheet, into: HTMLElement) {
  const columns = columnsOf(sheet);
  const waiting = visible(sheet.heights, 0, sheet.rows.length);
  const table = emptyTable(sheet, columns);
  const body = table.createTBody();
  const coveredUntil: number[] = [];
  const observer = new IntersectionObserver(
    (entries) => entries.some(({ isIntersecting }) => isIntersecting) && addRows(),
  );
  function addRows() {
    for (const row of waiting.splice(0, Math.ceil(CELLS_AT_ONCE / columns.length)))
      body.append(drawRow(sheet, row, columns, coveredUntil));
    observer.disconnect();
    if (waiting.length) observer.observe(body.lastElementChild!);
  }
  addRows();
  into.replaceChildren(table);
}

function emptyTable({ name, widths }: Sheet, columns: number[]) {
  const table = Object.assign(document.createElement('table'), {
    className: 'grid',
    ariaLabel: name,
  });
  const head = table.createTHead().insertRow();
  head.insertCell();
  head.append(...columns.map((column) => heading(lettersOf(column), 'col')));
  if (widths) {
    table.classList.add('sized');
    const pixels = [NUMBERS_WIDTH, ...columns.map((column) => widths[column] ?? COLUMN_WIDTH)];
    pixels.forEach((width, index) => (head.cells[index].style.minWidth = `${width}px`));
  }
  return table;
}

/** `coveredUntil` holds, for each column, the first row below its latest merged cell. */
function drawRow(
  { rows, widths, heights }: Sheet,
  row: number,
  columns: number[],
  coveredUntil: number[],
) {
  const line = document.createElement('tr');
  line.append(heading(String(row + 1), 'row'));
  if (heights?.[row]) line.style.height = `${heights[row]}px`;
  for (const column of columns) {
    if (row < coveredUntil[column]) continue;
    const { text = '', isNumber, look, rowSpan = 1, colSpan = 1 } = rows[row]?.[column] ?? {};
    const cell = Object.assign(line.insertCell(), { textContent: text, dir: 'auto' });
    if (isNumber) cell.className = 'number';
    // As in a spreadsheet, a text runs on over the empty rest of its row.
    else if (
      text &&
      colSpan === 1 &&
      !look?.textAlign?.match(/center|right/) &&
      !rows[row].slice(column + 1).some((next) => next.text)
    )
      cell.className = 'last';
    else if (text.length > LONG_TEXT_LETTERS && !look?.whiteSpace) cell.className = 'long';
    Object.assign(cell.style, look);
    if (rowSpan * colSpan === 1) continue;
    const covered = visible(widths, column, Math.min(colSpan, COLUMNS_MAX));
    cell.colSpan = covered.filter((place) => place <= columns.at(-1)!).length;
    cell.rowSpan = visible(heights, row, Math.min(rowSpan, ROWS_MAX)).length;
    for (const place of covered) coveredUntil[place] = row + rowSpan;
  }
  return line;
}
