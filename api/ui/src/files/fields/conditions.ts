// A search's condition on a field, as the address has it: `*` for any value, `FROM..TO` for numbers
// and dates, of which either may be empty, and otherwise a fixed value or some words.

import { folded } from '../order';
import type { FieldDefinition } from './definitions';
import { hasRange, optionsOf } from './values';

export const ANY_VALUE = '*';

export function boundsOf(condition: string) {
  const [from, to = from] = condition === ANY_VALUE ? [''] : condition.split('..');
  return { from, to };
}

export const rangeOf = (from: string, to: string) =>
  from === to ? from || ANY_VALUE : `${from}..${to}`;

/** Returns a test for a value's text. */
export function testOf(field: FieldDefinition, condition: string): (text: string) => boolean {
  if (condition === ANY_VALUE) return (text) => text !== '';
  if (optionsOf(field)) return (text) => text === condition;
  if (hasRange(field)) {
    const { from, to } = boundsOf(condition);
    const rank = field.type === 'date' ? Date.parse : wholeOf;
    return (text) => (!from || rank(text) >= rank(from)) && (!to || rank(text) <= rank(to));
  }
  const words = folded(condition).split(/[\s,]+/);
  return (text) => text !== '' && words.every((word) => folded(text).includes(word));
}

export const isWhole = (text: string) => /^-?\d+$/.test(text.trim());

const wholeOf = (text: string) => (isWhole(text) ? BigInt(text) : NaN);
