// Runs OpenLDAP on loopback, with a certificate from a private authority.
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitUntil } from './cluster';

const SLAPD = '/usr/sbin/slapd';
export const BASE = 'dc=example,dc=org';
export const PASSWORD = 'pässword of the directory';
export const hasDirectory = [SLAPD, '/usr/bin/ldapmodify'].every(existsSync);

export const dnOf = (name: string) => `cn=${name},${BASE}`;
const encoded = Buffer.from(PASSWORD).toString('base64');
const entry = (name: string, ...lines: string[]) => [`dn: ${dnOf(name)}`, ...lines].join('\n');

export const person = (login: string) =>
  entry(
    login,
    'objectClass: inetOrgPerson',
    `uid: ${login}`,
    'sn: Tester',
    `displayName: Tester ${login}`,
    `mail: ${login}@example.org`,
    `userPassword:: ${encoded}`,
  );
export const group = (name: string, ...members: string[]) =>
  entry(name, 'objectClass: groupOfNames', ...members.map((it) => `member: ${dnOf(it)}`));
export const posixGroup = (name: string, login: string) =>
  entry(name, 'objectClass: posixGroup', 'gidNumber: 100', `memberUid: ${login}`);
export const removal = (name: string) => entry(name, 'changetype: delete');
export const replacement = (name: string, attribute: string, value: string) =>
  entry(name, 'changetype: modify', `replace: ${attribute}`, `${attribute}: ${value}`);

// The service account "reader" gets everything only in pages, and "limited" never does.
const configuration = (folder: string) => `
${['core', 'cosine', 'nis', 'inetorgperson'].map((it) => `include /etc/ldap/schema/${it}.schema`).join('\n')}
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
TLSCertificateFile ${folder}/server.pem
TLSCertificateKeyFile ${folder}/server.key
database mdb
dbnosync
directory ${folder}
suffix ${BASE}
rootdn ${dnOf('root')}
rootpw root
index objectClass,uid,member,uniqueMember,memberUid eq
limits dn.exact="${dnOf('reader')}" size.prtotal=unlimited
limits dn.exact="${dnOf('limited')}" size=2
`;

export class Directory {
  readonly folder = mkdtempSync(join(tmpdir(), 'skep-directory-'));
  readonly startTlsUrl: string;
  readonly tlsUrl: string;
  #server?: ChildProcess;

  /** Prepares a server for this port and the next. */
  constructor(port: number) {
    this.startTlsUrl = `ldap://127.0.0.1:${port}`;
    this.tlsUrl = `ldaps://127.0.0.1:${port + 1}`;
    this.#certify('authority', []);
    this.#certify('server', [
      ...['-CA', 'authority.pem', '-CAkey', 'authority.key'],
      ...['-addext', 'subjectAltName=IP:127.0.0.1', '-addext', 'basicConstraints=CA:FALSE'],
    ]);
    writeFileSync(`${this.folder}/slapd.conf`, configuration(this.folder));
    writeFileSync(`${this.folder}/secret`, `${PASSWORD}\r\n`);
  }

  async start() {
    const urls = `${this.startTlsUrl} ${this.tlsUrl}`;
    const server = spawn(SLAPD, ['-d', '0', '-f', `${this.folder}/slapd.conf`, '-h', urls]);
    process.once('exit', () => server.kill());
    await waitUntil('slapd answers', () => {
      if (server.exitCode !== null) throw new Error(`slapd failed in ${this.folder}`);
      return spawnSync('ldapwhoami', ['-x', '-H', this.startTlsUrl]).status === 0;
    });
    const account = (name: string) =>
      entry(name, 'objectClass: person', 'sn: Service', `userPassword:: ${encoded}`);
    if (!this.#server)
      this.change(`dn: ${BASE}\nobjectClass: domain`, account('reader'), account('limited'));
    this.#server = server;
  }

  async stop() {
    if (this.#server?.kill()) await once(this.#server, 'exit');
  }

  async remove() {
    await this.stop();
    rmSync(this.folder, { recursive: true });
  }

  /** Applies LDIF records. */
  change(...records: string[]) {
    const flags = ['-a', '-x', '-H', this.startTlsUrl, '-D', dnOf('root'), '-w', 'root'];
    execFileSync('ldapmodify', flags, { input: `${records.join('\n\n')}\n` });
  }

  #certify(name: string, flags: string[]) {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout ${name}.key`;
    const command = `req -x509 ${key} -out ${name}.pem -subj /CN=${name}`.split(' ');
    execFileSync('openssl', [...command, ...flags], { cwd: this.folder, stdio: 'pipe' });
  }
}
