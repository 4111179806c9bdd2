// Chooses round local times at which the time rail has labels. Times are Unix milliseconds.

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const MONTH = 30 * DAY;
const YEAR = 12 * MONTH;
/** Steps count from a Monday, so that weeks begin on one. */
const ORIGIN = 4 * DAY;

const times = (unit: number, counts: number[]) => counts.map((count) => count * unit);
const STEPS = [
  ...times(1000, [1, 2, 5, 10, 15, 30]),
  ...times(MINUTE, [1, 2, 5, 10, 15, 30]),
  ...times(HOUR, [1, 2, 3, 6, 12]),
  ...times(DAY, [1, 2, 7, 14]),
  ...times(MONTH, [1, 3, 6]),
  ...times(YEAR, [1, 2, 5, 10, 50, 100, 1000]),
];

export interface Tick {
  at: number;
  /** The smallest unit that its label needs. */
  unit: 'second' | 'minute' | 'day' | 'month';
}

/** Returns round times in a range, at least `gap` apart. A short range gets one if it has any. */
export function ticksIn({ from, to, gap }: { from: number; to: number; gap: number }): Tick[] {
  const first = STEPS.findIndex((step) => step >= gap);
  for (let index = first; index >= 0; index--) {
    const step = STEPS[index];
    const found = step < MONTH ? clockTimes(from, to, step) : monthStarts(from, to, step / MONTH);
    const inRange = [...new Set(found)].filter((at) => at >= from && at <= to);
    const unit = step < MINUTE ? 'second' : step < DAY ? 'minute' : step < MONTH ? 'day' : 'month';
    if (inRange.length)
      return inRange.slice(0, index < first ? 1 : undefined).map((at) => ({ at, unit }));
  }
  return [];
}

/** Counts by the clock on the wall, so that the times stay round when summer time begins. */
function clockTimes(from: number, to: number, step: number) {
  const onWall = (at: number) => at - new Date(at).getTimezoneOffset() * MINUTE;
  const found = [];
  const first = Math.ceil((onWall(from) - ORIGIN) / step) * step + ORIGIN;
  const last = Math.min(onWall(to), onWall(from) + 2 * (to - from));
  // Without its `Z`, a time is read as a local one.
  for (let wall = first; wall <= last; wall += step)
    found.push(Date.parse(new Date(wall).toISOString().slice(0, -1)));
  return found;
}

function monthStarts(from: number, to: number, months: number) {
  const countOf = (at: number) => 12 * new Date(at).getFullYear() + new Date(at).getMonth();
  const found = [];
  for (
    let month = Math.ceil(countOf(from) / months) * months;
    month <= countOf(to);
    month += months
  )
    found.push(new Date(Math.floor(month / 12), month % 12).getTime());
  return found;
}
