// Runs Samba as a domain controller that serves only LDAP. Its ports are fixed, so it needs root and
// a loopback address of its own.
import { execFileSync, spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startServer } from './server';

const SAMBA = '/usr/sbin/samba';
export const USERS = 'CN=Users,DC=skep,DC=test';
export const READER = 'reader@skep.test';
export const READERS = 'Pre-Windows 2000 Compatible Access';
export const PASSWORD = 'Secret-of-the-domain-1';
export const hasSamba =
  process.getuid?.() === 0 &&
  [SAMBA, '/usr/share/samba/setup/ad-schema', '/usr/bin/ldapsearch'].every(existsSync);

export class Samba {
  readonly folder = mkdtempSync(join(tmpdir(), 'skep-samba-'));
  readonly address = `127.89.${randomInt(256)}.${randomInt(1, 255)}`;
  readonly certificate = `${this.folder}/private/tls/cert.pem`;
  readonly secret = `${this.folder}/secret`;
  readonly #configuration = `${this.folder}/etc/smb.conf`;
  stop?: () => Promise<void>;

  async start() {
    this.#provision();
    this.tool('user', 'add', 'reader', PASSWORD);
    writeFileSync(this.secret, PASSWORD);
    const probe = ['-x', '-H', `ldap://${this.address}`, '-s', 'base', '-b', ''];
    this.stop = await startServer(
      SAMBA,
      // Keycloak binds without TLS, because the certificate does not name the address.
      [
        '-i',
        '-M',
        'single',
        '-s',
        this.#configuration,
        '--option=ldap server require strong auth=no',
      ],
      () => existsSync(this.certificate) && spawnSync('ldapsearch', probe).status === 0,
    );
  }

  async remove() {
    await this.stop?.();
    rmSync(this.folder, { recursive: true });
  }

  /** Runs `samba-tool` on the domain's database, and returns its output. */
  tool(...words: string[]) {
    const target = ['-s', this.#configuration, '-H', `${this.folder}/private/sam.ldb`];
    return execFileSync('samba-tool', [...words, ...target], { encoding: 'utf8', stdio: 'pipe' });
  }

  /** Takes from ordinary accounts the right to read all properties, as hardening guides advise. */
  harden() {
    const everybody = 'CN=S-1-5-11,CN=ForeignSecurityPrincipals,DC=skep,DC=test';
    this.tool('group', 'removemembers', READERS, `--member-dn=${everybody}`);
  }

  #provision() {
    const options = [
      'server services=ldap',
      `interfaces=${this.address}/8`,
      'bind interfaces only=yes',
      `pid directory=${this.folder}`,
      `ncalrpc dir=${this.folder}/rpc`,
      `log file=${this.folder}/log`,
    ];
    const words = [
      ...'domain provision --server-role=dc --dns-backend=NONE --host-name=dc'.split(' '),
      ...['--realm=SKEP.TEST', '--domain=SKEP', `--host-ip=${this.address}`],
      ...['-s', '/dev/null', `--targetdir=${this.folder}`],
      ...options.map((option) => `--option=${option}`),
    ];
    execFileSync('samba-tool', words, { stdio: 'pipe' });
  }
}
