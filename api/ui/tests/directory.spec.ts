// Sign-in through a real OpenLDAP. Each test builds on the one before.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { binary, Cluster } from './support/cluster';
import { accountOf, connector, davStatus, sparePort } from './support/connectors';
import * as ldap from './support/directory';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { useOwnCluster } from './support/own-cluster';

const { BASE, PASSWORD, dnOf, group, person, removal, replacement } = ldap;
const STAFF = ['ana', 'bob', 'cy', 'dee', 'eve'];
const sync = (...flags: string[]) => connector('sync', 'office', ...flags);
const set = (...flags: string[]) => connector('set', 'office', ...flags);
let directory: ldap.Directory;

test.skip(!ldap.hasDirectory, 'slapd and ldap-utils are not installed');
test.describe.configure({ mode: 'serial' });
useOwnCluster(1);
test.beforeAll(async () => {
  directory = new ldap.Directory(await sparePort());
  await directory.start();
  directory.change(
    ...[...STAFF, 'outsider'].map(person),
    group('staff', 'design', 'admin', 'taken', ...STAFF.slice(1)),
    group('design', 'ana', 'circle'),
    group('circle', 'design'),
    ldap.posixGroup('wheel', 'bob'),
  );
});
test.afterAll(() => directory.remove());

test('a directory is set up in the console, and its people sign in', async ({
  page,
  admin,
  newPage,
}) => {
  await signIn(page, admin, '/admin/sign-on');
  await page.getByRole('button', { name: 'New connector' }).click();
  const fill = (label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);
  await page.getByLabel('Kind').selectOption('LDAP');
  await fill('Name', 'Office');
  await fill('Servers', directory.startTlsUrl);
  await fill('Base DN', BASE);
  await fill('Service account (DN)', dnOf('reader'));
  await fill('Password', PASSWORD);
  await page.getByRole('button', { name: 'Test connection' }).click();
  await expect(page.getByRole('alert')).toContainText('certificate is not trusted');
  await inspect(page, 'directory');
  await page.getByText('Access and roles').click();
  await fill('Groups that can sign in', 'Staff');
  await fill('Groups of administrators', dnOf('wheel'));
  await page.getByText('Certificate and details').click();
  await page.getByLabel('(PEM)').fill(readFileSync(`${directory.folder}/authority.pem`, 'utf8'));
  await fill('Synchronise every (minutes)', '0');
  await page.getByRole('button', { name: 'Test connection' }).click();
  await expect(page.getByText('The directory has 6 people')).toBeVisible();
  await inspect(page, 'tested');
  await page.getByRole('button', { name: 'Save connector' }).click();
  await expect(page.getByRole('dialog')).toBeHidden();

  const ana = await newPage();
  await signIn(ana, { login: 'Ana', password: PASSWORD }, '/me/security');
  await expect(ana.getByText('Your organisation manages your password')).toBeVisible();
  expect((await accountOf(admin, 'ana')).roles).toEqual(['circle', 'design', 'staff']);
  expect(await sync()).toBe('4 created: bob, cy, dee, eve\n0 updated\n0 disabled\n');
  expect(await accountOf(admin, 'bob')).toMatchObject({
    profile: 'admin',
    email: 'bob@example.org',
  });
});

test('only the right password of an admitted person works', async () => {
  for (const login of ['ana', 'ana@example.org', 'OFFICE\\ana'])
    expect(await davStatus(login, PASSWORD), login).toBe(207);
  for (const login of ['an*', 'ana)(uid=*', 'nobody'])
    expect(await davStatus(login, PASSWORD), login).toBe(401);
  for (const password of ['', 'wrong']) expect(await davStatus('ana', password)).toBe(401);
  expect(await davStatus('outsider', PASSWORD)).toBe(403);
  for (let guess = 0; guess < 10; guess++) await davStatus('outsider', 'wrong');
  expect(await davStatus(' Outsider', 'wrong')).toBe(429);
});

test('a leaver loses password, tokens and S3 keys', async ({ admin, baseURL }) => {
  const make = async (kind: string) =>
    (await admin.call('POST', `/a/auth/token/${kind}`, { Label: kind, UserLogin: 'cy' })) as Record<
      string,
      string
    >;
  const [token, key] = [await make('personal'), await make('s3')];
  const s3 = [
    ...['-s', '-o', '/dev/null', '-w', '%{http_code}', '--aws-sigv4', 'aws:amz:us-east-1:s3'],
    ...['-H', `x-amz-content-sha256: ${createHash('sha256').digest('hex')}`],
    ...['-u', `${key.AccessKey}:${key.SecretKey}`, `${baseURL}/`],
  ];
  const statuses = async () => [
    await davStatus('cy', PASSWORD),
    await davStatus('cy', token.AccessToken),
    Number(execFileSync('curl', s3)),
  ];
  expect(await statuses()).toEqual([207, 207, 200]);
  directory.change(replacement('cy', 'sn', 'Gone'));
  expect(await set('--user-filter', 'sn=Tester')).toContain('saved');
  expect(await statuses()).toEqual([401, 207, 200]);
  expect(await sync()).toContain('1 disabled: cy');
  expect(await statuses()).toEqual([401, 401, 403]);
  directory.change(replacement('cy', 'sn', 'Tester'));
  expect(await statuses()).toEqual([207, 401, 403]);
});

test('an outage or a partial answer lets nobody in and disables nobody', async ({ admin }) => {
  await directory.stop();
  for (let attempt = 0; attempt < 11; attempt++) expect(await davStatus('dee', PASSWORD)).toBe(503);
  expect(await sync('--force')).toMatch(/^failed.*cannot reach/);
  await directory.start();
  await set('--bind-dn', dnOf('limited'), '--no-test');
  expect(await sync('--force')).toMatch(/^failed.*only a part/);
  await set('--bind-dn', dnOf('reader'));
  expect((await accountOf(admin, 'dee')).disabled).toBe(false);
  expect(await davStatus('dee', PASSWORD)).toBe(207);
});

test('the status names a connector that has a problem', async () => {
  const check = ['status', '--check', '--config', new Cluster().nodes[0].config];
  const verdict = () => String(spawnSync(binary(), check).stdout);
  await directory.stop();
  await sync();
  expect(verdict()).toMatch(/WARNING.*connector office.*cannot reach/);
  await directory.start();
  await sync();
  expect(verdict()).not.toContain('connector');
});

test('wrong settings are explained and not saved @long', async () => {
  for (const [flag, value, message] of [
    ['--bind-dn', dnOf('nobody'), 'refuses the service account'],
    ['--base-dn', 'dc=other', 'has no entry dc=other'],
    ['--group-base-dn', 'dc=other', 'has no entry dc=other'],
    ['--user-filter', '(sn=', 'not valid in an LDAP filter'],
    ['--user-filter', '(sn=nobody)', 'shows no user'],
    ['--allowed-group', 'staf', 'no user is in an allowed group'],
    ['--id-attribute', 'objectGUID', 'no readable objectGUID'],
    ['--url', 'localhost', 'expected ldaps://'],
    ['--url', directory.tlsUrl, 'enter it again'],
    ['--authority-file', `${directory.folder}/server.key`, 'only certificates'],
  ])
    expect(await set(flag, value)).toMatch(new RegExp(`^failed.*${message}`));
  const pinned = ['--authority-file', `${directory.folder}/server.pem`];
  const secret = ['--secret-file', `${directory.folder}/secret`];
  const plainPort = directory.startTlsUrl.replace('ldap:', 'ldaps:');
  expect(await set('--url', plainPort, ...secret)).toMatch(/does not answer with TLS|reset/);
  expect(await set('--url', directory.tlsUrl, ...pinned, ...secret)).toContain('saved');
});

test('accounts follow the person, and not the name @long', async ({ page, admin }) => {
  await admin.call('PUT', '/a/user/taken', { Password: 'a local password' });
  directory.change(person('admin'), person('taken'), removal('eve'), person('eve'));
  directory.change(replacement('dee', 'uid', 'dora'), removal('wheel'));
  expect(await davStatus('admin', PASSWORD)).toBe(401);
  expect(await davStatus('admin@example.org', PASSWORD)).toBe(403);
  expect(await sync()).toContain('0 created\n2 updated: bob, dee\n1 disabled: eve\nproblem');
  expect(await accountOf(admin, 'bob')).toMatchObject({ profile: 'standard', roles: ['staff'] });
  expect(await davStatus('dora', PASSWORD)).toBe(207);

  await signIn(page, admin, '/admin/people');
  await page.getByRole('button', { name: 'Actions for taken' }).click();
  await page.getByRole('menuitem', { name: 'Link to Office' }).click();
  await page.getByRole('button', { name: 'Link to Office' }).click();
  await expect(page.getByRole('dialog')).toBeHidden();
  await inspect(page, 'people');
  const list = ['user', 'list', '--config', new Cluster().nodes[0].config];
  expect(String(execFileSync(binary(), list))).toMatch(/taken +user +through office/);
  expect(await davStatus('taken', 'a local password')).toBe(401);
  expect(await davStatus('taken', PASSWORD)).toBe(207);
  await admin.call('PUT', '/a/user/taken', { Attributes: { locks: '["logout"]' } });
  await sync();
  expect(await davStatus('taken', PASSWORD)).toBe(403);
});

test('a group does not pass for a role of the same name @long', async ({ admin }) => {
  for (const Label of ['Legal', 'sales'])
    await admin.call('PUT', `/a/role/${randomUUID()}`, { Label });
  directory.change(group('legal', 'bob'));
  await sync();
  directory.change(group('sales', 'bob'));
  expect(await davStatus('bob', PASSWORD)).toBe(207);
  const { roles } = await accountOf(admin, 'bob');
  expect(roles).toEqual(['legal (office)', 'sales (office)', 'staff']);
});

test('a directory is read in pages, and a mass exit must be confirmed @long', async ({
  page,
  admin,
}) => {
  const many = Array.from({ length: 600 }, (_, index) => `user${index}`);
  directory.change(...many.map(person), group('many', ...many));
  await set('--allowed-group', 'staff', '--allowed-group', 'many');
  expect(await sync()).toContain('600 created');
  directory.change(removal('many'));
  expect(await sync()).toMatch(/^failed.*unusually many people \(600\)/);
  expect((await accountOf(admin, 'user599')).disabled).toBe(false);
  await signIn(page, admin, '/admin/sign-on');
  await expect(page.getByText('Needs attention')).toBeVisible();
  await inspect(page, 'list');
  await page.getByRole('button', { name: 'Actions for Office' }).click();
  await page.getByRole('menuitem', { name: 'Synchronise' }).click();
  await page.getByLabel('Disable them').check();
  await inspect(page, 'sync');
  await page.getByRole('button', { name: 'Synchronise' }).click();
  await expect(page.getByRole('dialog')).toBeHidden();
  expect((await accountOf(admin, 'user599')).disabled).toBe(true);
});
