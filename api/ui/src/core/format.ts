// Formats numbers and times as the browser's region writes them. Times are Unix seconds.

import { isolated, locale, nounFor, region, t } from '../language/language';

const UNITS = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'];
const numbers = new Intl.NumberFormat(region);

function dates(options: Intl.DateTimeFormatOptions) {
  // Creating a format is slow, and the first screen needs few of them.
  let format: Intl.DateTimeFormat;
  return (seconds: number) => {
    format ??= new Intl.DateTimeFormat(region, options);
    const date = new Date(seconds * 1000);
    return Number.isNaN(date.getTime()) ? '–' : format.format(date);
  };
}

export const formatTime = dates({ timeStyle: 'short' });
export const formatExactTime = dates({ timeStyle: 'medium' });
export const formatDay = dates({ day: 'numeric', month: 'short' });
export const formatDayAndTime = dates({
  day: 'numeric',
  month: 'short',
  hour: 'numeric',
  minute: '2-digit',
});
export const formatMonth = dates({ month: 'long', year: 'numeric' });
export const formatDate = dates({ dateStyle: 'medium' });
export const formatMoment = dates({ dateStyle: 'medium', timeStyle: 'short' });
export const formatNumber = (value: number) => numbers.format(value);
export const formatList = (parts: string[]) => new Intl.ListFormat(locale).format(parts);
export const plural = (count: number, one: string, many = `${one}s`) =>
  `${formatNumber(count)} ${nounFor(count, one, many)}`;

export function formatBytes(bytes: number) {
  let unit = 0;
  for (; bytes >= 999.5 && unit < UNITS.length - 1; unit++) bytes /= 1000;
  return isolated(
    `${formatNumber(Number(bytes.toFixed(unit > 0 && bytes < 100 ? 1 : 0)))} ${UNITS[unit]}`,
  );
}

export function formatWhen(seconds: number) {
  const [then, day] = [new Date(seconds * 1000), new Date()];
  const isThisYear = then.getFullYear() === day.getFullYear();
  if (then.toDateString() === day.toDateString()) return t`Today ${formatTime(seconds)}`;
  day.setDate(day.getDate() - 1);
  if (then.toDateString() === day.toDateString()) return t`Yesterday`;
  return isThisYear ? formatDay(seconds) : formatDate(seconds);
}

export function formatDuration(seconds: number) {
  if (seconds < 60) return t`${Math.round(seconds)} s`;
  if (seconds < 3600) return t`${Math.round(seconds / 60)} min`;
  if (seconds < 86_400) return plural(Math.round(seconds / 3600), 'hour');
  return plural(Math.round(seconds / 86_400), 'day');
}
