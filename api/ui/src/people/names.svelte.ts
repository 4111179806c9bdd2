// The display names of logins. The server tells only those of people whom the caller may see.

import { untrack } from 'svelte';
import { get } from '../core/api';
import { onEvent } from '../core/live.svelte';
import { session } from '../core/session.svelte';
import { t } from '../language/language';
import { partyOf, userPath, type User } from './contacts';

let names = $state.raw(new Map<string, string>());
let asked = $state.raw(new Set<string>());

// The old names stay on the screen until the new ones have arrived.
onEvent((message) => {
  if (message['@type'] === 'idm') asked = new Set();
});

/** The visitors of a link act under the link's id. */
export const isVisitor = (login: string) => /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(login);

export const visitorOf = (link?: string) =>
  link ? t`Visitor of the link ${link}` : t`Visitor of a public link`;

/** The server sends this in place of a person from whom the caller is kept apart. */
const SOMEBODY = 'Somebody';
export const translatedName = (name: string) =>
  new Map([
    [SOMEBODY, t`Somebody`],
    ['The office editor', t`The office editor`],
    ['The virus scanner', t`The virus scanner`],
  ]).get(name) ?? name;

/** Returns the login until the name has arrived, and also if the person is hidden or deleted. */
export function displayNameOf(login: string) {
  if (login === session.user.login) return session.user.name;
  if (login === SOMEBODY) return translatedName(login);
  if (login && !asked.has(login)) {
    asked.add(login);
    void untrack(() => lookUp(login));
  }
  return names.get(login) ?? (isVisitor(login) ? visitorOf() : login);
}

async function lookUp(login: string) {
  const user = await get<User>(userPath(login)).catch(() => undefined);
  // The route also accepts ids, so a login that looks like one could find somebody else.
  let name = user?.Login === login ? partyOf(user).Label : undefined;
  if (!name && isVisitor(login)) {
    const link = await get<{ Label: string }>(`/a/share/link/${login}`).catch(() => undefined);
    name = visitorOf(link?.Label);
  }
  names = new Map(names).set(login, name ?? login);
}
