// The display names of logins. The server tells only those of people whom the caller may see.

import { untrack } from 'svelte';
import { get } from '../core/api';
import { onEvent } from '../core/live.svelte';
import { session } from '../core/session.svelte';
import { partyOf, userPath, type User } from './contacts';

let names = $state.raw(new Map<string, string>());
let asked = $state.raw(new Set<string>());

// The old names stay on the screen until the new ones have arrived.
onEvent((message) => {
  if (message['@type'] === 'idm') asked = new Set();
});

/** Returns the login until the name has arrived, and also if the person is hidden or deleted. */
export function displayNameOf(login: string) {
  if (login === session.user.login) return session.user.name;
  if (!asked.has(login)) {
    asked.add(login);
    void untrack(() => lookUp(login));
  }
  return names.get(login) ?? login;
}

async function lookUp(login: string) {
  const user = await get<User>(userPath(login)).catch(() => undefined);
  // The route also accepts ids, so a login that looks like one could find somebody else.
  names = new Map(names).set(login, user?.Login === login ? partyOf(user).Label : login);
}
