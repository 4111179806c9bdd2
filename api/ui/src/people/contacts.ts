import { get, query } from '../core/api';
import type { Schema } from '../core/schema';
import { t } from '../language/language';

export type Contact = Schema<'Contact'>;
/** The same message describes groups, which have no login. */
export type User = Schema<'idmUser'> & { Login: string };
export type UserPage = { Users: User[]; Total: number };
export type Role = Schema<'idmRole'>;
export type VisibilityRow = Schema<'serviceResourcePolicy'>;

/** Anybody who can be given access: a person, team, group or role. */
export type Party = Pick<Contact, 'Uuid' | 'Label' | 'Kind'> & {
  Login?: string;
  GroupPath?: string;
  Owner?: string;
  Mine?: boolean;
};

export const PROFILES: Record<string, string> = {
  standard: t`Standard`,
  shared: t`External`,
  admin: t`Administrator`,
};

export const KIND_NAMES: Record<string, string> = {
  team: t`team`,
  group: t`group`,
  role: t`role`,
  external: t`external`,
};

export const isPerson = ({ Kind }: Party) => Kind === 'person' || Kind === 'external';
export const subjectOf = (party: Party) => `${isPerson(party) ? 'user' : 'role'}:${party.Uuid}`;
export const LANGUAGE_ATTRIBUTE = 'parameter:core.conf:lang';

export const userPath = (login: string) => `/a/user/${encodeURIComponent(login)}`;

export const partyOf = ({ Uuid, Login, Attributes }: User): Party => ({
  Uuid,
  Login,
  Label: Attributes.displayName || Login,
  Kind: Attributes.profile === 'shared' ? 'external' : 'person',
});

/** Returns the roles that administrators manage, without teams. */
export async function listRoles(signal: AbortSignal) {
  return (
    await query<{ Roles: Role[] }>(
      '/a/role',
      { Queries: [{ IsTeam: true, not: true }] },
      { signal },
    )
  ).Roles;
}

export const membersOf = async (team: string, signal?: AbortSignal) =>
  (await get<{ Members: Party[] }>(`/a/skep/team/${team}/members`, { signal })).Members;
