// Reads and describes a schedule such as `Monday-Friday/09:00/18:30`.

import { formatList } from '../../core/format';
import { locale, t } from '../../language/language';

export const DAYS = ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday', 'Sunday'];

const indexOf = (name: string) =>
  DAYS.findIndex((day) => day.toLowerCase() === name.trim().toLowerCase());

/** The year 2024 began on a Monday. */
export const dayName = (day: string, weekday: 'short' | 'long') =>
  new Date(2024, 0, 1 + indexOf(day)).toLocaleDateString(locale, { weekday });

export function scheduleOf(text: string) {
  const [spans, ...times] = text.split('/');
  const covers = (span: string, day: number) => {
    const [first, last = first] = span.split('-').map(indexOf);
    return first >= 0 && (day - first + 7) % 7 <= (last - first + 7) % 7;
  };
  const days = DAYS.filter((_, day) => spans.split(',').some((span) => covers(span, day)));
  const [from = '', until = ''] = times.map((time) => time && time.padStart(5, '0'));
  return { days, from, until };
}

export function scheduleText(text: string) {
  const { days, from, until } = scheduleOf(text);
  const names = days.map((day) => dayName(day, 'long'));
  const isSpan = days.length > 2 && DAYS.join().includes(days.join());
  return `${isSpan ? t`${names[0]} to ${names.at(-1)}` : formatList(names)}, ${from}–${until}`;
}
