import { query } from '../../core/api';
import { formatWhen } from '../../core/format';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';
import type { User } from '../../people/contacts';

/** The lock that keeps a person from signing in. */
export const DISABLED = 'logout';

export const locksOf = (user?: User): string[] => JSON.parse(user?.Attributes.locks || '[]');

/** Returns the paths of all groups below the root, each after its parent. */
export async function listGroups(signal: AbortSignal) {
  const { Groups } = await query<Schema<'restUsersCollection'>>(
    '/a/user',
    { Queries: [{ NodeType: 'GROUP' }] },
    { signal },
  );
  return Groups.map((group) => group.FullPath!).sort();
}

export const groupOptions = (paths: string[]) =>
  Object.fromEntries(['/', ...paths].map((path) => [path, path.slice(1) || t`None`]));

/** A sign-in begins a session. Requests with a personal token or with WebDAV's password do not. */
export function lastSignInOf({ Attributes }: User) {
  const seconds = Number(Attributes['skep:last_sign_in']);
  return seconds ? formatWhen(seconds) : t`Never`;
}
