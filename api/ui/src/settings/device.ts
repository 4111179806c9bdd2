import type { Schema } from '../core/schema';
import { t } from '../language/language';

// Browsers also name the ones that they descend from, so the order matters.
const BROWSERS = { 'Edg/': 'Edge', Firefox: 'Firefox', Chrome: 'Chrome', Safari: 'Safari' };
const SYSTEMS = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux'];

/** Names the device of a session, as in "Firefox on Linux". */
export function deviceOf({
  UserAgent,
  Client,
}: Pick<Schema<'SessionMessage'>, 'UserAgent' | 'Client'>) {
  const browser = Object.entries(BROWSERS).find(([mark]) => UserAgent.includes(mark))?.[1];
  const system = SYSTEMS.find((name) => UserAgent.includes(name));
  return browser && system ? t`${browser} on ${system}` : UserAgent || Client || t`Unknown device`;
}
