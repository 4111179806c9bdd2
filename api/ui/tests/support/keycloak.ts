// Runs Keycloak on loopback, with a realm whose people come from Samba. Maven fetches it once.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { PASSWORD, READER, USERS, type Samba } from './samba';
import { startServer } from './server';

const VERSION = '26.4.7';
const HOME = resolve(`node_modules/.cache/keycloak-${VERSION}`);
export const hasMaven = () => spawnSync('mvn', ['--version']).status === 0;

function install() {
  const cwd = `${HOME}.partial`;
  mkdirSync(cwd, { recursive: true });
  const artifact = `-Dartifact=org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`;
  execFileSync('mvn', ['-q', 'dependency:copy', artifact, '-DoutputDirectory=.'], { cwd });
  execFileSync('tar', ['xzf', `keycloak-quarkus-dist-${VERSION}.tar.gz`], { cwd });
  renameSync(`${cwd}/keycloak-${VERSION}`, HOME);
  rmSync(cwd, { recursive: true });
}

const mapper = (claim: string, kind: string, config: object) => ({
  name: claim,
  protocol: 'openid-connect',
  protocolMapper: `oidc-${kind}-mapper`,
  config: { 'claim.name': claim, 'id.token.claim': 'true', ...config },
});

const federation = (samba: Samba) => ({
  name: 'samba',
  providerId: 'ldap',
  providerType: 'org.keycloak.storage.UserStorageProvider',
  config: {
    vendor: ['ad'],
    editMode: ['READ_ONLY'],
    connectionUrl: [`ldap://${samba.address}`],
    bindDn: [READER],
    bindCredential: [PASSWORD],
    usersDn: [USERS],
    usernameLDAPAttribute: ['sAMAccountName'],
    rdnLDAPAttribute: ['cn'],
    uuidLDAPAttribute: ['objectGUID'],
    userObjectClasses: ['person, organizationalPerson, user'],
  },
});

/** Kim and Lee exist only in Keycloak. */
const realm = (site: string) => ({
  realm: 'staff',
  enabled: true,
  requiredActions: [{ alias: 'VERIFY_PROFILE', providerId: 'VERIFY_PROFILE', enabled: false }],
  groups: [{ name: 'guests', subGroups: [{ name: 'berlin' }] }],
  users: Object.entries({ kim: '/guests', lee: '/guests/berlin' }).map(([username, group]) => ({
    username,
    enabled: true,
    groups: [group],
    credentials: [{ type: 'password', value: PASSWORD }],
  })),
  clients: [
    {
      clientId: 'skep',
      secret: PASSWORD,
      redirectUris: [`${site}/login/with/*`],
      protocolMappers: [
        mapper('groups', 'group-membership', { 'full.path': 'true' }),
        mapper('ldap_id', 'usermodel-attribute', { 'user.attribute': 'LDAP_ID' }),
      ],
    },
  ],
});

async function configure(url: string, samba: Samba, site: string) {
  const form = {
    grant_type: 'password',
    client_id: 'admin-cli',
    username: 'admin',
    password: PASSWORD,
  };
  const post = async (path: string, body: object) => {
    const request = { method: 'POST', body: new URLSearchParams(form) };
    const granted = await fetch(`${url}/realms/master/protocol/openid-connect/token`, request);
    const { access_token } = (await granted.json()) as { access_token: string };
    const answer = await fetch(`${url}/admin/realms${path}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${access_token}`, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    if (!answer.ok) throw new Error(`Keycloak refuses ${path}: ${await answer.text()}`);
  };
  await post('', realm(site));
  await post('/staff/components', federation(samba));
  await post('/staff/client-scopes', { name: 'groups', protocol: 'openid-connect' });
}

export async function startKeycloak(port: number, samba: Samba, site: string) {
  if (!existsSync(HOME)) install();
  const words = [
    ...['start-dev', '--db=dev-mem', '--http-host=127.0.0.1', `--http-port=${port}`],
    ...['--bootstrap-admin-username=admin', `--bootstrap-admin-password=${PASSWORD}`],
  ];
  const stop = await startServer(`${HOME}/bin/kc.sh`, words, (it) => it.includes('Listening on'));
  await configure(`http://127.0.0.1:${port}`, samba, site);
  // The host differs from the nodes', so the browser treats it as another site.
  return { issuer: `http://localhost:${port}/realms/staff`, stop };
}
