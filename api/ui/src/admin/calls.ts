// A change as a list of REST calls. A dialog sends the same list that it shows as a command.

import { del, post, put } from '../core/api';
import { changed } from '../core/changes.svelte';
import { t } from '../language/language';

export type Call = [method: 'PUT' | 'POST' | 'DELETE', path: string, body?: object];

/** Sends the calls in order, and returns the last response. */
export async function send<T>(calls: Call[]) {
  let response: unknown;
  try {
    for (const [method, path, body] of calls)
      response = await { PUT: put, POST: post, DELETE: del }[method](path, body);
  } finally {
    changed();
  }
  return response as T;
}

/** Guards a call that replaces a whole record, and so would undo somebody else's change. */
export function refuseIfChanged<T>(shown: T, latest: T) {
  if (JSON.stringify(shown) !== JSON.stringify(latest))
    throw new Error(t`Somebody has changed this meanwhile. Open it again.`);
}

const quote = (word: string) =>
  /^[\w+/.:@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

export const skep = (...words: (string | number)[]) =>
  ['skep', ...words].map((word) => quote(String(word))).join(' ');

/** Formats a call for the shell, without its password. */
export function curl([method, path, body]: Call) {
  const json = JSON.stringify(body, (key, value) =>
    ['Password', 'Secret', 'RefreshToken'].includes(key) && value ? key.toUpperCase() : value,
  );
  const line = `curl --oauth2-bearer "$TOKEN" -X ${method} ${quote(location.origin + path)}`;
  return body ? `${line} \\\n  --json ${quote(json)}` : line;
}
