// The words for security rules, and the conditions that the form offers.

import { query } from '../../core/api';
import { formatBytes, formatList, formatMoment } from '../../core/format';
import { randomUuid } from '../../core/forms';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';
import { refuseIfChanged } from '../calls';
import { wordsOf } from './patterns';
import { scheduleText } from './schedule';

export type PolicyGroup = Schema<'idmPolicyGroup'>;
export type Rule = Schema<'idmPolicy'>;
export type Condition = Schema<'idmPolicyCondition'>;

/** A rule together with the stored group that it belongs to, or will belong to. */
export interface Draft {
  group: PolicyGroup;
  rule: Rule;
}

export const KINDS = [
  { id: 'acl', label: t`Files`, actions: ['write'], resources: ['acl'] },
  { id: 'oidc', label: t`Sign-in`, actions: ['login'], resources: ['oidc'] },
  { id: 'rest', label: 'API', actions: ['<.+>'], resources: ['dav:<.*>'] },
];

/** The subject of rules that apply only where somebody's access names their policy. */
export const ON_GRANTS = 'policy:<.+>';

export const listGroups = async (signal?: AbortSignal) =>
  (await query<Schema<'idmListPolicyGroupsResponse'>>('/a/policy', {}, { signal })).PolicyGroups;

/** Throws if a group's rules have changed, because a group is stored as a whole. */
export async function checkGroup({ Uuid, Policies }: PolicyGroup) {
  const latest = (await listGroups()).find((group) => group.Uuid === Uuid);
  refuseIfChanged(Policies, latest?.Policies ?? []);
}

export const FILE_ACTIONS = {
  read: t`viewing`,
  download: t`downloading`,
  write: t`editing`,
  upload: t`uploading`,
  delete: t`deleting`,
};
const ACTIONS: Record<string, string> = {
  ...FILE_ACTIONS,
  login: t`signing in`,
  '<.+>': t`all requests`,
};

export const actionsOf = (rule: Rule) =>
  formatList(rule.actions.map((action) => ACTIONS[action] ?? action));

/** The option that holds each type's value, and its verb in the plain and the negated form. */
export const TESTS: Record<string, [option: string, is: string, isNot: string]> = {
  CIDRCondition: ['cidr', t`is in`, t`is outside`],
  OfficeHoursCondition: ['matches', t`is within`, t`is outside`],
  WithinPeriodCondition: ['matches', t`is within`, t`is outside`],
  DateWithinPeriodCondition: ['matches', t`is within`, t`is outside`],
  DateAfterCondition: ['matches', t`is after`, t`is before`],
  StringMatchCondition: ['matches', t`matches`, t`doesn’t match`],
  StringNotMatchCondition: ['matches', t`doesn’t match`, t`matches`],
  StringEqualCondition: ['equals', t`is`, t`isn’t`],
  BooleanCondition: ['value', t`is`, t`isn’t`],
  GreaterThanCondition: ['value', t`is above`, t`is at most`],
};

const FACTS: Record<string, string> = {
  RemoteAddress: t`the IP address`,
  ServerTime: t`the time`,
  ClientTime: t`the time`,
  UserAgent: t`the app`,
  NodeMetaName: t`the file name`,
  NodeMetaExtension: t`the file extension`,
  NodeMetaPath: t`the path`,
  NodeMetaType: t`the kind of item`,
  'NodeMeta:usermeta-tags': t`the list of tags`,
  NodeMetaSize: t`the size`,
};

export const factOf = (key: string) => FACTS[key] ?? key;

export const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
const nextYear = new Date().getFullYear() + 1;

/** New conditions start with an example. Those on texts ignore case. */
export const EXAMPLES: [label: string, key: string, type: string, options: object][] = [
  [t`IP address`, 'RemoteAddress', 'CIDRCondition', { cidr: '10.0.0.0/8', not: true }],
  [
    t`Office hours`,
    'ServerTime',
    'OfficeHoursCondition',
    { matches: 'Monday-Friday/09:00/18:30', zone: timeZone, not: true },
  ],
  [t`Date`, 'ServerTime', 'DateAfterCondition', { matches: `${nextYear}-01-01T00:00+0000` }],
  [
    t`Period`,
    'ServerTime',
    'WithinPeriodCondition',
    { matches: `${nextYear}-01-01T00:00+0000/${nextYear}-02-01T00:00+0000` },
  ],
  [t`App`, 'UserAgent', 'StringMatchCondition', { matches: '(?i)rclone|curl' }],
  [t`File name`, 'NodeMetaName', 'StringMatchCondition', { matches: '(?i)confidential' }],
  [t`File extension`, 'NodeMetaExtension', 'StringMatchCondition', { matches: '^(exe|bat)$' }],
  [t`Path`, 'NodeMetaPath', 'StringMatchCondition', { matches: '(?i)/drafts/' }],
  [t`Kind of item`, 'NodeMetaType', 'StringEqualCondition', { equals: 'LEAF' }],
  [t`Tags`, 'NodeMeta:usermeta-tags', 'StringMatchCondition', { matches: '(?i)confidential' }],
  [t`File size`, 'NodeMetaSize', 'GreaterThanCondition', { value: 1e9 }],
];

export const ITEM_KINDS: Record<string, string> = { LEAF: t`a file`, COLLECTION: t`a folder` };
export const isPattern = (type: string) => type.endsWith('MatchCondition');
export const isMoment = (type: string) => /Date|Period/.test(type);

function valueText(key: string, type: string, value: string) {
  if (type === 'OfficeHoursCondition') return scheduleText(value);
  if (type === 'GreaterThanCondition') return formatBytes(Number(value));
  if (isMoment(type))
    return value
      .split('/')
      .map((time) => formatMoment(Date.parse(time) / 1000))
      .join(' – ');
  if (key === 'NodeMetaType') return ITEM_KINDS[value] ?? value;
  if (!isPattern(type) || key === 'RemoteAddress') return value;
  const { text, matchesCase } = wordsOf(value);
  return matchesCase && key !== 'NodeMetaExtension' ? t`${text} (case matters)` : text;
}

export function conditionText(key: string, { type, jsonOptions }: Condition) {
  if (!TESTS[type]) return `${key} ${type} ${jsonOptions}`;
  const [option, is, isNot] = TESTS[type];
  const options = JSON.parse(jsonOptions);
  const value = valueText(key, type, String(options[option]));
  const zone = type === 'OfficeHoursCondition' ? ` (${options.zone || 'UTC'})` : '';
  return `${factOf(key)} ${options.not ? isNot : is} ${value}${zone}`;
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
  const isNew = !group.Policies.length;
  const Policies = isNew
    ? [rule]
    : group.Policies.map((other) => (other.id === rule.id ? rule : other));
  // A policy on a grant leaves only what one of its rules allows.
  if (rule.subjects.includes(ON_GRANTS) && !Policies.some(({ effect }) => effect === 'allow')) {
    Policies.push({
      id: 'otherwise',
      description: '',
      effect: 'allow',
      subjects: [ON_GRANTS],
      actions: ['read', 'write'],
      resources: ['acl'],
      conditions: {},
    });
  }
  return { ...group, Name: isNew ? rule.description : group.Name, Policies };
}
