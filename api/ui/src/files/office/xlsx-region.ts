// The formats that a workbook leaves to the region of its reader.

import { addLocale, getLocale } from 'numfmt';

/** A tag for private use. The library knows few regions, so the reader's is added under it. */
const OWN_TAG = 'qaa';
/** Its day, month and hour have one digit, so it shows whether a region pads them. */
const SAMPLE = new Date(2001, 1, 3, 4, 5, 6);

/** Returns the number format that writes a date as a region does. */
export function datePattern(region: string, options: Intl.DateTimeFormatOptions = {}) {
  const format = new Intl.DateTimeFormat(region, {
    ...options,
    calendar: 'gregory',
    numberingSystem: 'latn',
  });
  const codeOf = ({ type, value }: Intl.DateTimeFormatPart) => {
    const codes: Record<string, string | undefined> = {
      year: 'yyyy',
      month: /^\d+$/.test(value) ? 'm'.repeat(value.length) : 'mmmm',
      day: 'd'.repeat(value.length),
      weekday: 'dddd',
      hour: 'h'.repeat(value.length),
      minute: 'mm',
      second: 'ss',
      dayPeriod: 'AM/PM',
    };
    return codes[type] ?? `"${value}"`;
  };
  return format.formatToParts(SAMPLE).map(codeOf).join('');
}

/** Returns the tag under which the library formats numbers and dates for a region. */
export function libraryLocale(region: string) {
  const parts = new Intl.NumberFormat(region, { numberingSystem: 'latn' }).formatToParts(1234567.5);
  const sign = (wanted: string) => parts.find(({ type }) => type === wanted)?.value;
  const { mmmm, mmm, dddd, ddd, ampm } =
    getLocale(new Intl.Locale(region).language) ?? getLocale('en')!;
  addLocale(
    {
      ...{ mmmm, mmm, dddd, ddd, ampm },
      group: sign('group') ?? '',
      decimal: sign('decimal') ?? '.',
      sysdate: datePattern(region, { dateStyle: 'full' }),
      systime: datePattern(region, { timeStyle: 'medium' }),
    },
    OWN_TAG,
  );
  return OWN_TAG;
}
