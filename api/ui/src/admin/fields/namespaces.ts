// The console's view of a field: its type, its name in the API, and who may see and edit it.

import { randomUuid } from '../../core/forms';
import { FIELD_PREFIX, type Namespace } from '../../files/fields/definitions';
import { folded } from '../../files/order';
import { t } from '../../language/language';

export const TYPES: Record<string, string> = {
  string: t`Text`,
  textarea: t`Text with several lines`,
  integer: t`Whole number`,
  date: t`Date`,
  boolean: t`Yes or no`,
  choice: t`Choice from a list`,
  tags: t`Keywords`,
  stars_rate: t`Stars`,
};

/** Programs can define these too. */
const RARE_TYPES: Record<string, string> = { css_label: t`Text`, json: 'JSON' };

export const typeLabelOf = (type: string) => TYPES[type] ?? RARE_TYPES[type] ?? type;

/** Each subject includes those after it. */
export const AUDIENCES: Record<string, string> = {
  '*': t`Everybody`,
  'profile:standard': t`All colleagues`,
  'profile:admin': t`Administrators`,
};

export interface Audiences {
  readers: string;
  editors: string;
}

const STEM_LENGTH_MAX = 46;

/** Returns `undefined` for rules that a program has written, and the form could not express. */
export function audiencesOf({ Policies }: Namespace): Audiences | undefined {
  const subjectFor = (action: string) =>
    Policies.find(
      ({ Action, Effect, Subject, JsonConditions }) =>
        Action === action && Effect === 'allow' && Subject in AUDIENCES && !JsonConditions,
    )?.Subject;
  const readers = subjectFor('READ');
  const editors = subjectFor('WRITE');
  return Policies.length === 2 && readers && editors ? { readers, editors } : undefined;
}

export const policiesOf = ({ readers, editors }: Audiences) => [
  { Action: 'READ', Subject: readers, Effect: 'allow' },
  { Action: 'WRITE', Subject: editors, Effect: 'allow' },
];

/** Sets a name apart from those of all removed fields, whose values stay stored under them. */
export const randomSuffix = () => randomUuid().slice(0, 8);

/** Returns a free name. The server allows only ASCII, so a label may leave nothing of itself. */
export function freeNameFor(label: string, suffix: string) {
  const words = folded(label)
    .replaceAll('ß', 'ss')
    .match(/[a-z\d]+/g);
  return `${FIELD_PREFIX}${words?.join('-').slice(0, STEM_LENGTH_MAX) ?? 'field'}-${suffix}`;
}
