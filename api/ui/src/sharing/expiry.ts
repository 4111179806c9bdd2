import { dayOf, nowSeconds } from '../core/forms';
import { t } from '../language/language';

/** Refuses a last day that is over. A share that has expired can keep the one that it shows. */
export function refuseIfOver(day: string, stored?: string) {
  const isOver = day && new Date(day) < new Date(dayOf(nowSeconds()));
  if (isOver && day !== dayOf(stored)) throw new Error(t`The expiry date is in the past`);
}
