// The words for security rules, and the conditions that the form offers.

import { formatList } from '../../core/format';
import { randomUuid } from '../../core/forms';
import type { Schema } from '../../core/schema';

export type PolicyGroup = Schema<'idmPolicyGroup'>;
export type Rule = Schema<'idmPolicy'>;
export type Condition = Schema<'idmPolicyCondition'>;

/** A rule together with the stored group that it belongs to, or will belong to. */
export interface Draft {
  group: PolicyGroup;
  rule: Rule;
}

export const KINDS = [
  { id: 'acl', label: 'Files', actions: ['write'], resources: ['acl'] },
  { id: 'oidc', label: 'Sign-in', actions: ['login'], resources: ['oidc'] },
  { id: 'rest', label: 'API', actions: ['<.+>'], resources: ['dav:<.*>'] },
];

export const FILE_ACTIONS = {
  read: 'viewing',
  download: 'downloading',
  write: 'editing',
  upload: 'uploading',
  delete: 'deleting',
};
const ACTIONS: Record<string, string> = {
  ...FILE_ACTIONS,
  login: 'signing in',
  '<.+>': 'all requests',
};

export const actionsOf = (rule: Rule) =>
  formatList(rule.actions.map((action) => ACTIONS[action] ?? action));

/** The option that holds each type's value, and its verb in the plain and the negated form. */
export const TESTS: Record<string, [option: string, is: string, isNot: string]> = {
  CIDRCondition: ['cidr', 'is in', 'is outside'],
  OfficeHoursCondition: ['matches', 'is within', 'is outside'],
  WithinPeriodCondition: ['matches', 'is within', 'is outside'],
  DateWithinPeriodCondition: ['matches', 'is within', 'is outside'],
  DateAfterCondition: ['matches', 'is after', 'is before'],
  StringMatchCondition: ['matches', 'matches', 'doesn’t match'],
  StringNotMatchCondition: ['matches', 'doesn’t match', 'matches'],
  StringEqualCondition: ['equals', 'is', 'isn’t'],
  BooleanCondition: ['value', 'is', 'isn’t'],
  GreaterThanCondition: ['value', 'is above', 'is at most'],
};

const FACTS: Record<string, string> = {
  RemoteAddress: 'the IP address',
  ServerTime: 'the time',
  ClientTime: 'the person’s time',
  UserAgent: 'the app',
  NodeMetaName: 'the file name',
  NodeMetaExtension: 'the file extension',
  NodeMetaSize: 'the size in bytes',
};

export const factOf = (key: string) => FACTS[key] ?? key;

const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
const nextYear = new Date().getFullYear() + 1;

/** New conditions start with an example, which shows the format of their value. */
export const EXAMPLES: [label: string, key: string, type: string, options: object][] = [
  ['IP address', 'RemoteAddress', 'CIDRCondition', { cidr: '10.0.0.0/8', not: true }],
  [
    'Office hours',
    'ServerTime',
    'OfficeHoursCondition',
    { matches: 'Monday-Friday/09:00/18:30', zone: timeZone, not: true },
  ],
  ['Date', 'ServerTime', 'DateAfterCondition', { matches: `${nextYear}-01-01T00:00+0000` }],
  ['App', 'UserAgent', 'StringMatchCondition', { matches: 'rclone|curl' }],
  ['File name', 'NodeMetaName', 'StringMatchCondition', { matches: 'confidential' }],
  ['File extension', 'NodeMetaExtension', 'StringMatchCondition', { matches: '^(exe|bat)$' }],
  ['File size', 'NodeMetaSize', 'GreaterThanCondition', { value: 1e9 }],
];

export function conditionText(key: string, { type, jsonOptions }: Condition) {
  if (!TESTS[type]) return `${key} ${type} ${jsonOptions}`;
  const [option, is, isNot] = TESTS[type];
  const options = JSON.parse(jsonOptions);
  const value =
    type === 'OfficeHoursCondition'
      ? options[option].replace('-', ' to ').replace('/', ', ').replace('/', '–')
      : options[option];
  return `${factOf(key)} ${options.not ? isNot : is} ${value}${options.zone ? ` (${options.zone})` : ''}`;
}

export function newDraft(kind: string): Draft {
  const { actions, resources } = KINDS.find(({ id }) => id === kind)!;
  return {
    group: { Uuid: randomUuid(), ResourceGroup: kind, Policies: [] as Rule[] } as PolicyGroup,
    rule: {
      id: 'rule',
      description: '',
      effect: 'deny',
      subjects: [],
      actions,
      resources,
      conditions: {},
    },
  };
}

/** Returns the group as it would be stored with the draft in it. */
export function groupWith({ group, rule }: Draft): PolicyGroup {
  if (!group.Policies.length) return { ...group, Name: rule.description, Policies: [rule] };
  return {
    ...group,
    Policies: group.Policies.map((other) => (other.id === rule.id ? rule : other)),
  };
}
