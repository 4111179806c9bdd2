import { get, query } from '../../core/api';
import { formatWhen } from '../../core/format';
import { debounced } from '../../core/forms';
import type { Schema } from '../../core/schema';
import { session } from '../../core/session.svelte';
import { t } from '../../language/language';
import { userPath, type User, type UserPage } from '../../people/contacts';
import { invitationOf } from '../../people/invitations';

/** The lock that keeps a person from signing in. */
export const DISABLED = 'logout';

export const locksOf = (user?: User): string[] => JSON.parse(user?.Attributes.locks || '[]');

export const readOwnAccount = (signal: AbortSignal) =>
  get<User>(userPath(session.user.login), { signal });

/** Leaves out an account that a connector manages, because it cannot be given an address here. */
export const lacksAddress = ({ Attributes }: User) =>
  !Attributes.email && !Attributes['skep:connector'];

export const PAGE_SIZE = 50;

/** The people in the group at a path or below it, or those who have the role with an id. */
type Members = { group?: string; role?: string };

export const membersUrl = (of: Members) => `/admin/people?${new URLSearchParams(of)}`;

/** Returns a page of the people whose name, login or address has the words. */
export function findPeople(Words: string, Offset: number, signal: AbortSignal, among?: Members) {
  const Queries = [
    { Words, NodeType: 'USER', GroupPath: among?.group, Recursive: true, HasRole: among?.role },
  ];
  return debounced<UserPage>('/a/user', { Queries, Offset, Limit: PAGE_SIZE }, signal);
}

export type Group = Schema<'idmUser'> & { FullPath: string };

/** Returns all groups below the root, each after its parent. */
export async function findGroups(signal?: AbortSignal) {
  const { Groups } = await query<Schema<'restUsersCollection'>>(
    '/a/user',
    { Queries: [{ NodeType: 'GROUP' }] },
    { signal },
  );
  return (Groups as Group[]).sort((a, b) => (a.FullPath < b.FullPath ? -1 : 1));
}

export const listGroups = async (signal: AbortSignal) =>
  (await findGroups(signal)).map(({ FullPath }) => FullPath);

export const groupOptions = (paths: string[]) =>
  Object.fromEntries(['/', ...paths].map((path) => [path, path.slice(1) || t`None`]));

/** A sign-in begins a session. Requests with a personal token or with WebDAV's password do not. */
export function lastSignInOf(user: User) {
  const seconds = Number(user.Attributes['skep:last_sign_in']);
  return invitationOf(user)?.text ?? (seconds ? formatWhen(seconds) : t`Never`);
}
