// Runs a real OpenID provider on loopback. Its host differs from the nodes', so the browser treats
// it as another site.
import { generateKeyPairSync, sign, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import Provider, { type Configuration } from 'oidc-provider';

export const SECRET = 'a secret+with:odd~signs%';
export const newKey = () => generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;

export interface Fault {
  header?: object;
  claims?: object;
  key?: KeyObject;
}

export async function startProvider(port: number, redirectUris: string[]) {
  const [issuer, key] = [`http://localhost:${port}`, newKey()];
  const state = {
    issuer,
    /** The claims by subject. */
    people: {} as Record<string, object>,
    /** Spoils the ID tokens while it is set. */
    fault: undefined as Fault | undefined,
    stop: () => server.close().closeAllConnections(),
  };
  const configuration: Configuration = {
    clients: [{ client_id: 'skep', client_secret: SECRET, redirect_uris: redirectUris }],
    jwks: { keys: [key.export({ format: 'jwk' })] },
    claims: {
      profile: ['name', 'preferred_username', 'realm_access'],
      email: ['email', 'email_verified'],
      groups: ['groups'],
    },
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ ...state.people[sub], sub }) }),
  };
  const provider = new Provider(issuer, configuration);
  provider.use(async (context, next) => {
    if (context.path.startsWith('/interaction/')) {
      context.respond = false;
      return interact(provider, context.req, context.res);
    }
    await next();
    const body = context.body as { id_token?: string } | undefined;
    if (body?.id_token && state.fault) body.id_token = spoiled(body.id_token, key, state.fault);
  });
  const server = provider.listen(port, '127.0.0.1');
  await once(server, 'listening');
  return state;
}

/** Asks for the subject. An empty one cancels the sign-in. */
async function interact(provider: Provider, request: IncomingMessage, response: ServerResponse) {
  const accountId = new URL(request.url!, provider.issuer).searchParams.get('subject');
  if (accountId === null) {
    response.writeHead(200, { 'content-type': 'text/html' });
    return void response.end('<form><input name="subject" aria-label="Subject"></form>');
  }
  if (!accountId)
    return provider.interactionFinished(request, response, { error: 'access_denied' });
  const grant = new provider.Grant({ accountId, clientId: 'skep' });
  grant.addOIDCScope('openid profile email groups');
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  return provider.interactionFinished(request, response, result);
}

function spoiled(token: string, key: KeyObject, fault: Fault) {
  const parts = [fault.header, fault.claims].map((change, index) => {
    const part = JSON.parse(Buffer.from(token.split('.')[index], 'base64url').toString()) as object;
    return Buffer.from(JSON.stringify({ ...part, ...change })).toString('base64url');
  });
  const signature = sign('sha256', Buffer.from(parts.join('.')), fault.key ?? key);
  return [...parts, signature.toString('base64url')].join('.');
}
