import { debounced } from '../core/forms';
import type { Schema } from '../core/schema';
import { session } from '../core/session.svelte';
import { folded } from '../files/order';
import { isPerson, membersOf, type Party } from '../people/contacts';

export type CellMember = Schema<'restCellAcl'>;

const SHOWN_MAX = 6;
const expanded = new WeakMap<CellMember, Promise<Party[]>>();

/** Returns the people who fit a typed word: those in a cell, or without `members` any contact. */
export async function mentionable(
  word: string,
  members: CellMember[] | undefined,
  signal: AbortSignal,
) {
  const known = (await Promise.all((members ?? []).map(peopleIn))).flat();
  const people = known.filter(({ Label, Login }) =>
    folded(`${Label} ${Login}`).includes(folded(word)),
  );
  // Only the server knows who is in a group.
  if (!members || members.some(({ Group }) => Group)) {
    const path = `/a/skep/contacts?kind=all&search=${encodeURIComponent(word)}`;
    const { Contacts } = await debounced<Schema<'ContactsPage'>>(path, undefined, signal);
    people.push(...Contacts.filter(isPerson));
  }
  const others = people.filter(({ Uuid, Login }) => Login && Uuid !== session.user.id);
  return [...new Map(others.map((party) => [party.Uuid, party])).values()]
    .sort(
      (a, b) =>
        Number(b.Login === word) - Number(a.Login === word) || a.Label.localeCompare(b.Label),
    )
    .slice(0, SHOWN_MAX);
}

async function peopleIn(member: CellMember): Promise<Party[]> {
  const { RoleId, Label, User, Role, External } = member;
  if (User) return [{ ...(User as Party), Label, Kind: External ? 'external' : 'person' }];
  if (Role && !expanded.has(member))
    expanded.set(
      member,
      membersOf(RoleId).catch(() => []),
    );
  return expanded.get(member) ?? [];
}
