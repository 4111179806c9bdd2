import type { Schema } from '../core/schema';
import { parentOf } from '../files/item';

export type Activity = Schema<'ActivityItem'>;

const GAP_MS_MAX = 3_600_000;

const isFileChange = ({ type, object }: Activity) =>
  ['Create', 'Update'].includes(type) && object.type === 'Document' && object.href?.includes('/');

const belongTogether = (newer: Activity, older: Activity) =>
  [newer, older].every(isFileChange) &&
  newer.actor.id === older.actor.id &&
  newer.actor.name === older.actor.name &&
  parentOf(newer.object.href!) === parentOf(older.object.href!) &&
  Date.parse(newer.updated) - Date.parse(older.updated) < GAP_MS_MAX;

/** Groups the files that one person changed in one folder, one after the other. */
export function grouped(newestFirst: Activity[]) {
  const groups: Activity[][] = [];
  for (const activity of newestFirst) {
    const group = groups.at(-1);
    if (group && belongTogether(group.at(-1)!, activity)) group.push(activity);
    else groups.push([activity]);
  }
  return groups;
}
