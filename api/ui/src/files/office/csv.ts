// Reads CSV as a sheet. Its values stay exactly as they are written.

import Papa from 'papaparse';
import { COLUMNS_MAX, ROWS_MAX, type Sheet } from './grid';
import type { OfficeFile, Omission } from './messages';

const SAMPLE_ROWS = 50;

/** Prefers the separator that splits most rows equally. Commas come last: numbers have them too. */
function separatorOf(text: string) {
  const scored = ['\t', ';', '|', ','].map((delimiter) => {
    const widths = Papa.parse<string[]>(withRegularQuotes(text, delimiter), {
      delimiter,
      preview: SAMPLE_ROWS,
    })
      .data.map((row) => row.length)
      .filter((width) => width > 1);
    const counts = widths.map((width) => widths.filter((other) => other === width).length);
    return { delimiter, rows: Math.max(0, ...counts) };
  });
  return scored.sort((one, other) => other.rows - one.rows)[0].delimiter;
}

/** Repairs quotation marks as people type them. A stray one would swallow all later rows. */
function withRegularQuotes(text: string, delimiter: string) {
  const inCell = `[^\\n${delimiter.replace(/[\\\]^-]/, '\\$&')}]`;
  const cell = new RegExp(` *("[^"]*(?:""[^"]*)*") *(?!${inCell})|${inCell}+`, 'g');
  return text.replace(
    cell,
    (typed, quoted?: string) => quoted ?? `"${typed.replaceAll('"', '""')}"`,
  );
}

export function readCsv(
  text: string,
  { name, extension }: OfficeFile,
  omissions: Set<Omission>,
): Sheet {
  const lines = text.replace(/\r\n?/g, '\n').replace(/\n$/, '');
  const [hint = '', named] = /^sep=(.)\n/i.exec(lines) ?? [];
  const delimiter = named ?? (extension === 'tsv' ? '\t' : separatorOf(lines));
  const { data } = Papa.parse<string[]>(withRegularQuotes(lines.slice(hint.length), delimiter), {
    delimiter,
  });
  if (data.length > ROWS_MAX || data.some((row) => row.length > COLUMNS_MAX)) omissions.add('rest');
  const cellOf = (text: string) => ({ text, isNumber: /^[-+]?\d[\d.,]*$/.test(text) });
  return { name, rows: data.slice(0, ROWS_MAX).map((row) => row.map(cellOf)) };
}
