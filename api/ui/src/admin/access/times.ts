// Turns the days or hours that were entered for an access into a condition on the time.

import { endOfDay, startOfDay } from '../../core/forms';
import { timeZone, type Condition } from '../policies/rules';

/** The days are the browser's own, and both are included. The hours have their own zone. */
export interface Times {
  firstDay: string;
  lastDay: string;
  hours: string;
  zone: string;
}

export const emptyTimes = (): Times => ({
  firstDay: '',
  lastDay: '',
  hours: 'Monday-Friday//',
  zone: timeZone,
});

const momentOf = (seconds: number) => (seconds ? new Date(seconds * 1000).toJSON() : '');
const condition = (type: string, options: object) => ({
  type,
  jsonOptions: JSON.stringify(options),
});

export function conditionOf(choice: string, { firstDay, lastDay, hours, zone }: Times): Condition {
  const [start, end] = [momentOf(startOfDay(firstDay)), momentOf(endOfDay(lastDay))];
  if (choice === 'ask:date') return condition('DateAfterCondition', { matches: end, not: true });
  if (choice === 'ask:period')
    return condition('WithinPeriodCondition', { matches: `${start}/${end}` });
  return condition('OfficeHoursCondition', { matches: hours, zone });
}
