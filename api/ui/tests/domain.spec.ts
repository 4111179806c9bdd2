// Sign-in through Samba as a domain controller, and Keycloak. Each test builds on the one before.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import type { Schema } from '../src/core/schema';
import { binary, Cluster } from './support/cluster';
import { accountOf, connector, davStatus, sparePort } from './support/connectors';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { hasMaven, startKeycloak } from './support/keycloak';
import { useOwnCluster } from './support/own-cluster';
import { startProvider, SECRET } from './support/provider';
import { hasSamba, PASSWORD, READER, READERS, Samba, USERS } from './support/samba';

let samba: Samba;

const attributeOf = (login: string, name: string) =>
  new RegExp(`^${name}: (.*)`, 'm').exec(samba.tool('user', 'show', login))?.[1];

test.skip(!hasSamba, 'it needs root, and the packages samba-ad-dc and samba-ad-provision');
test.describe.configure({ mode: 'serial' });
useOwnCluster(1);
test.beforeAll(async () => {
  test.setTimeout(900_000);
  samba = new Samba();
  await samba.start();
  for (const login of ['ana', 'bob', 'İpek']) samba.tool('user', 'add', login, PASSWORD);
  for (const [group, members, type] of [
    ['Design', 'ana', 'Security'],
    ['Staff', 'Design,bob,İpek', 'Security'],
    ['News', 'ana', 'Distribution'],
  ]) {
    samba.tool('group', 'add', group, `--group-type=${type}`);
    samba.tool('group', 'addmembers', group, members);
  }
});
test.afterAll(() => samba.remove());

test('the people of a domain sign in with their passwords @long', async ({ admin }) => {
  const added = await connector(
    ...['add', 'office', '--kind', 'active-directory', '--url', `ldaps://${samba.address}`],
    ...['--authority-file', samba.certificate, '--base-dn', USERS, '--bind-dn', READER],
    ...['--secret-file', samba.secret, '--allowed-group', `CN=Staff,${USERS}`],
  );
  expect(added).toContain('saved connector');
  expect(await connector('sync', 'office')).not.toMatch(/problem|failed/);
  expect((await accountOf(admin, 'ana')).roles).toEqual(['Design', 'Domain Users', 'Staff']);
  for (const login of ['SKEP\\Ana', 'bob@skep.test', 'İpek'.toLowerCase()])
    expect(await davStatus(login, PASSWORD), login).toBe(207);
  expect(await connector('test', 'office', '--login', 'İpek')).toContain('Staff');

  const ana = (await admin.call('GET', '/a/user/ana')) as Schema<'idmUser'>;
  const design = ana.Roles!.find(({ Label }) => Label === 'Design')!;
  await admin.call('PUT', `/a/role/${design.Uuid}`, { KeepApart: true });
  await connector('sync', 'office');
  const asAna = { ResourcePolicyQuery: { Type: 'USER', UserId: 'ana' } };
  expect(await admin.call('POST', '/a/user', asAna)).toMatchObject({ Users: [{ Login: 'ana' }] });

  samba.tool('domain', 'passwordsettings', 'set', '--account-lockout-threshold=3');
  for (let round = 0; round < 4; round++) expect(await davStatus('bob', 'an old one')).toBe(401);
  expect(attributeOf('bob', 'badPwdCount')).toBe('1');
});

/** Returns the warnings of `skep status`. */
const status = () =>
  spawnSync(binary(), ['status', '--config', new Cluster().nodes[0].config], { encoding: 'utf8' })
    .stderr;

test('a hardened domain enables nobody, and names the missing right @long', async ({ admin }) => {
  for (const login of ['cy', 'dee']) samba.tool('user', 'add', login, PASSWORD);
  samba.tool('group', 'addmembers', 'Staff', 'cy,dee');
  await connector('sync', 'office');
  samba.tool('user', 'disable', 'cy');
  expect(await connector('sync', 'office')).toContain('1 disabled: cy');

  samba.harden();
  samba.tool('user', 'setexpiry', 'dee', '--days=-1');
  for (const verb of ['test', 'sync'])
    expect(await connector(verb, 'office')).toMatch(/^failed: .*userAccountControl of most/s);
  expect(status()).toContain(READERS);
  expect((await accountOf(admin, 'cy')).disabled).toBe(true);
  expect((await accountOf(admin, 'dee')).disabled).toBe(false);
  expect([await davStatus('cy', PASSWORD), await davStatus('ana', PASSWORD)]).toEqual([401, 207]);

  samba.tool('group', 'addmembers', READERS, 'reader');
  expect(await connector('sync', 'office')).toContain('1 disabled: dee');
  expect(status()).not.toContain(READERS);
});

test('a group that hides its members keeps restricting them @long', async ({ admin }) => {
  samba.tool('group', 'add', 'Temps');
  samba.tool('group', 'addmembers', 'Temps', 'bob');
  await connector('sync', 'office');
  const bob = (await admin.call('GET', '/a/user/bob')) as Schema<'idmUser'>;
  const temps = bob.Roles!.find(({ Label }) => Label === 'Temps')!;
  await admin.call('PUT', `/a/role/${temps.Uuid}`, { KeepApart: true });

  const member = 'bf9679c0-0de6-11d0-a285-00aa003049e2';
  const denial = `(OD;;RP;${member};;${attributeOf('reader', 'objectSid')})`;
  samba.tool('dsacl', 'set', `--objectdn=CN=Temps,${USERS}`, `--sddl=${denial}`);
  await connector('sync', 'office');
  expect((await accountOf(admin, 'bob')).roles).toContain('Temps');
  expect(status()).toContain('the role Temps stays with bob,');

  await admin.call('PATCH', `/a/skep/team/${temps.Uuid}/members`, { Remove: ['bob'] });
  expect(status()).not.toContain('the role Temps');
  await connector('sync', 'office');
  expect((await accountOf(admin, 'bob')).roles).not.toContain('Temps');
});

test('a provider names an entry by its SID or its principal name @long', async ({ page }) => {
  const callback = `${new Cluster().nodes[0].api}/login/with/other/callback`;
  const provider = await startProvider(await sparePort(), [callback]);
  const secret = `${samba.folder}/client-secret`;
  writeFileSync(secret, SECRET);
  for (const attribute of ['objectSid', 'userPrincipalName']) {
    const added = await connector(
      ...['add', 'other', '--kind', 'oidc', '--url', provider.issuer, '--client-id', 'skep'],
      ...['--secret-file', secret, '--directory', 'office'],
      ...['--directory-claim', 'sub', '--directory-attribute', attribute],
    );
    expect(added).toContain('saved connector');
    await page.context().clearCookies();
    await page.goto('/login/with/other?next=/me/profile');
    await page.getByLabel('Subject').fill(attributeOf('bob', attribute)!);
    await page.keyboard.press('Enter');
    await expectProfile(page, 'bob');
    await connector('delete', 'other', '--yes');
  }
  provider.stop();
});

async function expectProfile(page: Page, login: string) {
  await expect(page).toHaveURL(/\/me\/profile$/);
  await expect(page.getByRole('main')).toContainText(login);
}

async function enter(page: Page, login: string) {
  await page.locator('#username').fill(login);
  await page.locator('#password').fill(PASSWORD);
  await page.locator('#kc-login').click();
}

async function signInAt(page: Page, name: string, login: string) {
  await page.context().clearCookies();
  await page.goto(`/login/with/${name}?next=/me/profile`);
  await enter(page, login);
}

test.describe('Keycloak @long', () => {
  let keycloak: Awaited<ReturnType<typeof startKeycloak>> | undefined;

  test.beforeAll(async () => {
    test.skip(!hasMaven(), 'Maven and Java are not installed');
    test.setTimeout(900_000);
    keycloak = await startKeycloak(await sparePort(), samba, new Cluster().nodes[0].api);
  });
  test.afterAll(() => keycloak?.stop());

  test('neither a scope of another application nor a second tab spoils a sign-in', async ({
    page,
    admin,
  }) => {
    const added = await connector(
      ...['add', 'guests', '--kind', 'oidc', '--url', keycloak!.issuer, '--client-id', 'skep'],
      ...['--secret-file', samba.secret, '--allowed-group', '/guests'],
    );
    expect(added).toContain('saved connector');
    const refusal = page.waitForRequest(/error=invalid_scope/);
    await page.goto('/login/with/guests?next=/me/profile');
    await refusal;
    const second = await page.context().newPage();
    await second.goto('/login/with/guests');
    await second.close();
    await enter(page, 'kim');
    await expectProfile(page, 'kim');
    expect((await accountOf(admin, 'kim')).roles).toEqual(['guests']);

    await signInAt(page, 'guests', 'lee');
    await expect(page.getByRole('alert')).toContainText('has no access here');
  });

  test('the console lets it sign in the accounts of the domain', async ({ page, admin }) => {
    await signIn(page, admin, '/admin/sign-on');
    await page.getByRole('button', { name: 'New connector' }).click();
    const fill = (label: string, text: string) =>
      page.getByLabel(label, { exact: true }).fill(text);
    await fill('Name', 'SSO');
    await fill('Issuer', keycloak!.issuer);
    await fill('Client ID', 'skep');
    await fill('Client secret', PASSWORD);
    await page.getByLabel('Accounts and groups from').selectOption('office');
    for (const [claim, verdict] of [
      ['email', 'people could edit this claim'],
      ['ldap_id', 'The connection works'],
    ]) {
      await fill('Claim to match', claim);
      await page.getByRole('button', { name: 'Test connection' }).click();
      await expect(page.getByText(verdict)).toBeVisible();
    }
    await inspect(page, 'directory-of-provider');
    await page.getByRole('button', { name: 'Save connector' }).click();
    await expect(page.getByRole('dialog')).toBeHidden();
  });

  test('the domain keeps the groups and the leavers', async ({ page, admin }) => {
    for (const [login, message] of [
      ['kim', 'did not send the claim ldap_id'],
      ['reader', 'has no access here'],
    ]) {
      await signInAt(page, 'sso', login);
      await expect(page.getByRole('alert')).toContainText(message);
    }
    samba.tool('user', 'rename', 'ana', '--samaccountname=anna');
    await signInAt(page, 'sso', 'anna');
    await expectProfile(page, 'ana');
    expect((await accountOf(admin, 'ana')).roles).toEqual(['Design', 'Domain Users', 'Staff']);
    const wanted = { UserLogin: 'ana', Label: 'phone' };
    const made = (await admin.call('POST', '/a/auth/token/personal', wanted)) as {
      AccessToken: string;
    };
    expect(await davStatus('ana', made.AccessToken)).toBe(207);
    await page.goto('about:blank');

    samba.tool('user', 'disable', 'anna');
    await connector('sync', 'office');
    expect(await davStatus('ana', made.AccessToken)).toBe(401);
    // Her session at Keycloak is still open.
    await page.goto('/login/with/sso');
    await expect(page.getByRole('alert')).toContainText('has no access here');
  });
});
