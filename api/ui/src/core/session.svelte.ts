// The signed-in person. The access token lives only in memory, and is renewed with the cookie.

import { LANGUAGES, t } from '../language/language';
import { ApiError } from './errors';
import { currentNode, leaveNode, watchOf } from './nodes.svelte';
import { confirm, report } from './overlays.svelte';
import type { Schema } from './schema';

export interface Workspace {
  id: string;
  slug: string;
  label: string;
  description: string;
  isCell: boolean;
  /** True for a cell that the person owns. */
  isMine: boolean;
  isPersonal: boolean;
  /** The rights of all colleagues: `r`, `rw` or empty. */
  defaultRights?: string;
  canEdit: boolean;
  skipRecycle: boolean;
  hasChat: boolean;
}

const RETRY_MS = 5000;
const WAIT_MS = 10_000;
/** All renewals wait for the running one, so it must end even if its connection hangs. */
const CALL_WAIT_MS = 60_000;

// The token is not reactive, so that renewing it does not reload every screen.
let token = '';
let hasOfferedSignIn = false;
let renewal: Promise<void> | undefined;
let timer: number;

export const tokenListeners = new Set<() => void>();

class Session {
  user = $state({
    id: '',
    login: '',
    name: '',
    admin: false,
    isExternal: false,
    mayCreateCells: false,
    quotaBytes: 0,
  });
  duties = $state.raw<Schema<'skepDuty'>[]>([]);
  readonly hasConsole = $derived(this.user.admin || this.duties.length > 0);
  workspaces = $state.raw<Workspace[]>([]);
  organisation = $state({ name: '', logo: '', language: '' });
  links = $state.raw<Schema<'skepOrganisationLink'>[]>([]);
  /** The account's language, which may be empty, and the languages that the server speaks. */
  language = $state('');
  languages = $state.raw(LANGUAGES);
  /** The files that the office editor opens, if there is one. */
  office = $state.raw<Schema<'OfficeFormats'> | null>();
  /** True while the only node that receives the cookie is offline. */
  cannotRenew = $state(false);

  get token() {
    return token;
  }

  signOut = () =>
    report(t`You're still signed in`, async () => {
      await renewToken().catch(() => leaveNode(location.origin));
      const origin = this.cannotRenew ? currentNode() : location.origin;
      const response = await endSession(origin);
      if (!response.ok) throw await ApiError.of(response);
      leaveFor(`${origin}/login`);
    });

  /** Reopens the page on the node that answers. Another host could never end this session. */
  moveOn = async () => {
    const origin = currentNode();
    const address = origin + location.pathname + location.search;
    // All ports of a host get its cookie.
    if (new URL(origin).hostname === location.hostname) return location.assign(address);
    const response = await endSession(origin).catch(() => undefined);
    if (response?.ok) return leaveFor(address);
    const agrees = await confirm({
      title: t`You're still signed in`,
      text: t`Sign in on the other server, and end the old session in the list that opens.`,
      action: t`Continue`,
    });
    if (agrees) location.assign(`${origin}/me/sessions`);
  };
}

const endSession = (origin: string) =>
  call(origin, { Logout: true }, { authorization: `Bearer ${token}` });

function leaveFor(address: string) {
  // The Back button may bring this page back as it was left.
  document.body.style.display = 'none';
  addEventListener('pageshow', () => location.reload());
  location.assign(address);
}

export const session = new Session();

export const workspaceOf = (path: string) =>
  session.workspaces.find(({ slug }) => slug === path.split('/', 1)[0]);

export const renewToken = () => (renewal ??= renew().finally(() => (renewal = undefined)));

async function renew() {
  let nextMs = RETRY_MS;
  try {
    const response = await call(location.origin, { AuthInfo: { type: 'refresh' } });
    if (response.status === 401) await signInAgain();
    if (!response.ok) throw await ApiError.of(response);
    const { JWT, ExpiresIn, Login } = await response.json();
    // Somebody else has signed in from another tab.
    if (session.user.login && Login !== session.user.login) return location.reload();
    token = JWT;
    nextMs = ExpiresIn * 500;
    session.cannotRenew = hasOfferedSignIn = false;
    tokenListeners.forEach((listener) => listener());
  } catch (error) {
    session.cannotRenew = true;
    throw error;
  } finally {
    clearTimeout(timer);
    timer = window.setTimeout(() => renewToken().catch(() => {}), nextMs);
  }
}

/** Leaves for the sign-in. Over unsaved work, it offers another tab, which shares the cookie. */
async function signInAgain() {
  const address = `/login?next=${encodeURIComponent(location.pathname + location.search)}`;
  // Whatever has unsaved work cancels this event.
  if (dispatchEvent(new Event('beforeunload', { cancelable: true }))) {
    location.replace(address);
    return new Promise((resolve) => setTimeout(resolve, WAIT_MS));
  }
  if (hasOfferedSignIn) return;
  hasOfferedSignIn = true;
  void confirm({
    title: t`Your session has ended`,
    text: t`Sign in again in a new tab. Then come back, and go on with your work here.`,
    action: t`Sign in`,
  }).then((agrees) => agrees && open(address));
}

function call(origin: string, body: unknown, headers = {}) {
  return watchOf(origin).run((silence) =>
    fetch(`${origin}/a/frontend/session`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
      signal: AbortSignal.any([silence, AbortSignal.timeout(CALL_WAIT_MS)]),
    }),
  );
}
