// The people who have an account, but have never signed in.

import { query } from '../../core/api';
import { session } from '../../core/session.svelte';
import { partyOf, type User, type UserPage } from '../../people/contacts';
import { invitationOf } from '../../people/invitations';
import { DISABLED, locksOf } from './accounts';

export interface Newcomer {
  login: string;
  name: string;
  /** This is empty if the account has no address. */
  email: string;
  invitation?: ReturnType<typeof invitationOf>;
}

const SIGNED_IN = 'skep:signed_in';

const whoSignedIn = (hasSignedIn: boolean) => [
  { NodeType: 'USER', AttributeName: SIGNED_IN, AttributeValue: String(hasSignedIn) },
];

export const canBeInvited = (user: User) =>
  user.Attributes[SIGNED_IN] === 'false' &&
  user.Uuid !== session.user.id &&
  !user.Attributes['skep:connector'] &&
  !locksOf(user).includes(DISABLED);

export const newcomerOf = (user: User): Newcomer => ({
  login: user.Login,
  name: partyOf(user).Label,
  email: user.Attributes.email ?? '',
  invitation: invitationOf(user),
});

/** Leaves out other people's external contacts, whose addresses no administrator has checked. */
export async function listNewcomers(signal: AbortSignal) {
  const users = new Map<string, User>();
  for (let Offset = 0; ;) {
    const wanted = { Queries: whoSignedIn(false), Offset };
    const { Users, Total } = await query<UserPage>('/a/user', wanted, { signal });
    for (const user of Users) users.set(user.Login, user);
    Offset += Users.length;
    if (!Users.length || Offset >= Total) break;
  }
  return [...users.values()]
    .filter((user) => canBeInvited(user) && !user.Attributes['skep:owner'])
    .map(newcomerOf);
}

export async function countSignedIn(signal: AbortSignal) {
  const wanted = { Queries: whoSignedIn(true), CountOnly: true };
  return (await query<UserPage>('/a/user', wanted, { signal })).Total;
}
