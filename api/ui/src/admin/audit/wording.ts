// Puts the events of the audit log into the page's words, with names in place of ids.

import { formatList, formatMoment } from '../../core/format';
import { t } from '../../language/language';
import { fromServer } from '../../language/server';
import { isVisitor, visitorOf } from '../../people/names.svelte';
import type { AuditEvent } from './search.svelte';

const ID = /(?<![^\s/[])(link-)?([\da-f]{8}(?:-?[\da-f]{4}){3}-?[\da-f]{12})(?![^\s/\],;])/g;

export const fieldOf = (field: string) =>
  fromServer('changes', field).replace(/^./, (first) => first.toUpperCase());

/** Returns a changed value. Only Skep's own words are translated, and times become local. */
export const valueOf = (value: string) =>
  fromServer('values', value || '–').replace(/\d{4}-\d\d-\d\dT[\d:]{8}Z/g, (time) =>
    formatMoment(Date.parse(time) / 1000),
  );

/** Sums up an event's changes in one line. It names each record that the event's item does not. */
export const changesOf = ({ Changes = [], NodePath }: AuditEvent) =>
  Changes.map(({ Object, Field, Before, After }, index) => {
    const isNamed = NodePath.includes(Object) || Object === Changes[index - 1]?.Object;
    const was = Before && `${valueOf(Before)} → `;
    return `${isNamed ? '' : `${Object} · `}${fieldOf(Field)}: ${was}${valueOf(After)}`;
  }).join('; ');

export function personOf({ UserName, UserUuid, names }: AuditEvent) {
  const isLink = isVisitor(UserName) && (!UserUuid || UserUuid === UserName);
  return isLink ? visitorOf(names[UserName]) : UserName && (names[UserUuid] ?? UserName);
}

export function itemOf({ Action, NodePath, NodeUuid, names }: AuditEvent) {
  const nameOf = (id: string) => names[id] ?? `…${id.slice(-6)}`;
  const list = (ids: string) => formatList(ids.split(' ').map(nameOf));
  const joined = (...parts: string[]) => parts.filter(Boolean).join('; ');
  const hasOwnName = /^(put-role|delete-(?!version)|update-cell)/.test(Action);
  return (
    (hasOwnName ? NodePath.replace(/^[\da-f]{32} /, '') : NodePath)
      .replace(
        /(\w{32}) gains \[(.*)\], loses \[(.*)\]/,
        (_, team: string, added: string, removed: string) =>
          joined(
            added && t`${list(added)} added to ${nameOf(team)}`,
            removed && t`${list(removed)} removed from ${nameOf(team)}`,
          ) || nameOf(team),
      )
      .replace(
        /(\w{32}) has \[(.*)\], joins \[(.*)\], leaves \[(.*)\]/,
        (_, user: string, roles: string, joins: string, leaves: string) =>
          joined(
            nameOf(user),
            roles && t`roles: ${list(roles)}`,
            joins && t`joins ${list(joins)}`,
            leaves && t`leaves ${list(leaves)}`,
          ),
      )
      // In a path, only a personal folder is named by somebody's id.
      .replace(ID, (_, link: string, id: string) =>
        NodeUuid && !link && names[id] ? t`Files of ${names[id]}` : nameOf(id),
      )
  );
}
