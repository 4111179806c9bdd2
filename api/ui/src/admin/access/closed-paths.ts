// A closed path is an ordinary security policy, whose id begins with that of its workspace.

import { randomUuid } from '../../core/forms';
import { t } from '../../language/language';
import { escaped } from '../policies/patterns';
import { listGroups, type PolicyGroup, type Rule } from '../policies/rules';
import type { Workspace } from './workspaces';

const prefixOf = (workspace: Workspace) => `closed-${workspace.UUID}-`;

export async function listClosedPaths(workspace: Workspace, signal: AbortSignal) {
  const prefix = prefixOf(workspace);
  return (await listGroups(signal)).filter(({ Uuid }) => Uuid.startsWith(prefix));
}

/** A rule cannot name a whole datasource, and so has to apply in all of them. */
const appliesEverywhere = (workspace: Workspace) =>
  workspace.RootUUIDs.some((root) => root.startsWith('DATASOURCE:'));

/** Explains what closing a path does. */
export function closingText(workspace: Workspace) {
  const sentences = [
    t`Any file at or below this path is closed to them, however it gets there. The names of folders stay visible, the path follows no rename, and restores that move something will ask first.`,
    ...(appliesEverywhere(workspace)
      ? [t`This also closes the same path in other datasources.`]
      : []),
  ];
  return sentences.join(' ');
}

/** Returns the rule that closes a path, and everything below it, to a role. */
export function closingRule(
  workspace: Workspace,
  { role, path, datasourcePath }: { role: string; path: string; datasourcePath: string },
): Rule {
  const inside = datasourcePath.replace(/^[^/]*/, '').normalize();
  const jsonOptions = JSON.stringify({ matches: `^${escaped(inside)}(/|$)` });
  return {
    id: 'rule',
    description: path,
    effect: 'deny',
    subjects: [`role:${role}`],
    actions: ['read', 'write'],
    resources: [appliesEverywhere(workspace) ? 'acl' : `acl:${workspace.UUID}`],
    conditions: { NodeMetaPath: { type: 'StringMatchCondition', jsonOptions } },
  };
}

export const groupOf = (workspace: Workspace, rule: Rule) => ({
  Uuid: prefixOf(workspace) + randomUuid().slice(-12),
  Name: workspace.Label,
  ResourceGroup: 'acl',
  Policies: [rule],
});

export const isStored = (rule: Rule, groups: PolicyGroup[]) =>
  groups
    .flatMap(({ Policies }) => Policies)
    .some(
      ({ subjects, conditions }) =>
        subjects.includes(rule.subjects[0]) &&
        conditions.NodeMetaPath?.jsonOptions === rule.conditions.NodeMetaPath.jsonOptions,
    );
