// The policies that limit somebody's access. One that needs values is stored for that access alone,
// so that changing them prolongs nobody else's.

import { formatList } from '../../core/format';
import { t } from '../../language/language';
import {
  actionsOf,
  conditionText,
  listGroups,
  ON_GRANTS,
  type Condition,
  type PolicyGroup,
  type Rule,
} from '../policies/rules';
import type { Workspace } from './workspaces';

const OWN_PREFIX = 'access-';
/** The only built-in policy for access that has no made-up values. */
const LOCAL_ONLY = 'no-external-access-acl-policy';

/** The choices that ask for values. No policy's id has a colon. */
export const ASKING: Record<string, string> = {
  'ask:date': t`No access after a date`,
  'ask:period': t`Only within a period`,
  'ask:hours': t`Only in office hours`,
};

const isOnGrants = (rule: Rule) => rule.subjects.some((subject) => subject.startsWith('policy:'));

export const listGrantPolicies = async (signal: AbortSignal) =>
  (await listGroups(signal)).filter(({ Policies }) => Policies.some(isOnGrants));

export const ownPolicyId = (workspace: Workspace, role: string) =>
  `${OWN_PREFIX}${workspace.UUID}-${role}`;

/** Returns false for an example with made-up values, and for the policy of a single access. */
export const isForAnybody = ({ Uuid, IsDefault, Revision }: PolicyGroup) =>
  IsDefault ? Revision !== '0' || Uuid === LOCAL_ONLY : !Uuid.startsWith(OWN_PREFIX);

/** Describes the rules that have conditions, with their values. */
export function valuesText(group?: PolicyGroup) {
  const sentences = (group?.Policies ?? []).flatMap((rule) => {
    const conditions = Object.entries(rule.conditions).map(([key, it]) => conditionText(key, it));
    if (conditions.length === 0) return [];
    const [actions, when] = [actionsOf(rule), formatList(conditions)];
    return rule.effect === 'deny'
      ? t`Blocks ${actions} when ${when}.`
      : t`Allows ${actions} when ${when}.`;
  });
  return sentences.join(' ');
}

/** Returns the rule that leaves an access its rights only at certain times. */
export const timeRule = (description: string, ServerTime: Condition): Rule => ({
  id: 'rule',
  description,
  effect: 'allow',
  subjects: [ON_GRANTS],
  actions: ['read', 'write'],
  resources: ['acl'],
  conditions: { ServerTime },
});
