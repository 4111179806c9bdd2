/** Splits CSV (RFC 4180) into rows. Spreadsheets of some languages separate with semicolons. */
export function parseCsv(text: string): string[][] {
  const separator = /[,;]/.exec(text)?.[0] ?? ',';
  const cell = new RegExp(
    `(?:"((?:[^"]|"")*)"|([^${separator}\\r\\n]*))(${separator}|\\r\\n?|\\n|$)`,
    'g',
  );
  const rows: string[][] = [[]];
  for (const [, quoted, plain, end] of text.matchAll(cell)) {
    rows.at(-1)!.push(quoted?.replaceAll('""', '"') ?? plain.trim());
    if (end !== separator) rows.push([]);
  }
  return rows.filter((row) => row.some(Boolean));
}
