// Formats numbers and times in the language of the page's texts. Times are Unix seconds.

const LOCALE = 'en-GB';
const UNITS = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'];
const numbers = new Intl.NumberFormat(LOCALE);

function dates(options: Intl.DateTimeFormatOptions) {
  const format = new Intl.DateTimeFormat(LOCALE, options);
  return (seconds: number) => {
    const date = new Date(seconds * 1000);
    return Number.isNaN(date.getTime()) ? '–' : format.format(date);
  };
}

export const formatTime = dates({ timeStyle: 'short' });
export const formatExactTime = dates({ timeStyle: 'medium' });
export const formatDay = dates({ day: 'numeric', month: 'short' });
export const formatDate = dates({ dateStyle: 'medium' });
export const formatMoment = dates({ dateStyle: 'medium', timeStyle: 'short' });
export const formatNumber = (value: number) => numbers.format(value);
export const formatList = (parts: string[]) => new Intl.ListFormat(LOCALE).format(parts);
export const plural = (count: number, one: string, many = `${one}s`) =>
  `${formatNumber(count)} ${count === 1 ? one : many}`;

export function formatBytes(bytes: number) {
  let unit = 0;
  for (; bytes >= 999.5 && unit < UNITS.length - 1; unit++) bytes /= 1000;
  return `${Number(bytes.toFixed(unit > 0 && bytes < 100 ? 1 : 0))} ${UNITS[unit]}`;
}

export function formatWhen(seconds: number) {
  const [then, day] = [new Date(seconds * 1000), new Date()];
  const isThisYear = then.getFullYear() === day.getFullYear();
  if (then.toDateString() === day.toDateString()) return `Today ${formatTime(seconds)}`;
  day.setDate(day.getDate() - 1);
  if (then.toDateString() === day.toDateString()) return 'Yesterday';
  return isThisYear ? formatDay(seconds) : formatDate(seconds);
}

export function formatDuration(seconds: number) {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.round(seconds / 60)} min`;
  if (seconds < 86_400) return plural(Math.round(seconds / 3600), 'hour');
  return plural(Math.round(seconds / 86_400), 'day');
}
