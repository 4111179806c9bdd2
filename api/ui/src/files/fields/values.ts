// Converts a field's value between the stored JSON, the text in a form, and the words on the screen.
// Other programs store some types in several forms, and each of them gives the same text.

import { formatDate } from '../../core/format';
import { dayOf, startOfDay } from '../../core/forms';
import { t } from '../../language/language';
import { splitTags } from '../item';
import type { FieldDefinition } from './definitions';

export const STARS_MAX = 5;

const WHOLE = /^-?\d+$/;
const DAY = /^\d{4}-\d\d-\d\d$/;

export const hasRange = ({ type }: FieldDefinition) => type === 'integer' || type === 'date';

/** Returns the text for a form, which is empty if there is no value. */
export function textOf({ type }: FieldDefinition, json = ''): string {
  if (!json || type === 'json') return json;
  const value = JSON.parse(json) as unknown;
  if (type === 'tags' && Array.isArray(value)) return value.join(', ');
  // JavaScript's numbers would round a long one.
  const text = typeof value === 'string' ? value : json.trim();
  if (type === 'tags') return splitTags(text).join(', ');
  if (type === 'stars_rate' && text === '0') return '';
  if (type !== 'date' || DAY.test(text)) return text;
  const seconds = WHOLE.test(text) ? Number(text) : Date.parse(text) / 1000;
  return Number.isNaN(seconds) ? text : dayOf(seconds);
}

/** Returns the JSON to store, which is empty to remove the value. */
export function jsonOf({ type }: FieldDefinition, typed: string) {
  const text = typed.trim();
  if (!text || type === 'json' || type === 'boolean') return text;
  if (type === 'choice') return JSON.stringify(typed);
  if (['integer', 'stars_rate'].includes(type) && WHOLE.test(text)) return String(BigInt(text));
  return JSON.stringify(type === 'tags' ? splitTags(text).join(',') : text.normalize());
}

/** Returns the texts and labels of a field with fixed values, in their order. */
export function optionsOf({ type, choices }: FieldDefinition): [string, string][] | undefined {
  if (type === 'boolean')
    return [
      ['true', t`Yes`],
      ['false', t`No`],
    ];
  if (type === 'stars_rate')
    return Array.from({ length: STARS_MAX }, (_, index) => [
      String(index + 1),
      t`${index + 1} of ${STARS_MAX} stars`,
    ]);
  return choices.length ? choices.map(({ key, value }) => [key, value]) : undefined;
}

export function wordsOf(field: FieldDefinition, text: string) {
  if (field.type === 'date' && DAY.test(text)) return formatDate(startOfDay(text));
  return optionsOf(field)?.find(([value]) => value === text)?.[1] ?? text;
}
