// Sign-in through a real OpenID provider. The first test sets it up for the others.
import type { Page } from '@playwright/test';
import { Cluster } from './support/cluster';
import { accountOf, connector, davStatus, sparePort } from './support/connectors';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { useOwnCluster } from './support/own-cluster';
import { newKey, SECRET, startProvider, type Fault } from './support/provider';
import { totp } from './support/totp';

const START = '/login/with/example-id';
let provider: Awaited<ReturnType<typeof startProvider>>;

test.describe.configure({ mode: 'serial' });
useOwnCluster(1);
test.beforeAll(async () => {
  const callback = `${new Cluster().nodes[0].api}${START}/callback`;
  provider = await startProvider(await sparePort(), [callback]);
  provider.people = {
    one: { preferred_username: 'Ana', email: 'ana@example.org', groups: ['/staff', 'other'] },
    two: { preferred_username: 'bob', groups: ['staff'] },
    namesake: { preferred_username: 'admin', groups: ['staff'] },
    outsider: { preferred_username: 'outsider' },
    unverified: { email: 'ana@example.org', groups: ['staff'] },
  };
});
test.afterAll(() => provider.stop());

async function signInAs(page: Page, subject: string, path = '/login') {
  await page.context().clearCookies();
  await page.goto(path);
  await page.getByText('Continue with Example ID').click();
  await page.getByLabel('Subject').fill(subject);
  await page.keyboard.press('Enter');
}

test('a provider is set up in the console, and its people sign in', async ({
  page,
  admin,
  newPage,
}) => {
  await signIn(page, admin, '/admin/sign-on');
  await page.getByRole('button', { name: 'New connector' }).click();
  const fill = (label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);
  await fill('Name', 'Example ID');
  await fill('Issuer', `${provider.issuer}/`);
  await fill('Client ID', 'skep');
  for (const [secret, verdict] of [
    ['wrong', 'refuses the client id or the secret'],
    [SECRET, 'The connection works'],
  ]) {
    await fill('Client secret', secret);
    await page.getByRole('button', { name: 'Test connection' }).click();
    await expect(page.getByText(verdict)).toBeVisible();
  }
  await inspect(page, 'provider');
  await page.getByText('Access and roles').click();
  await fill('Groups that can sign in', 'staff');
  await page.getByLabel('Every group becomes a role').uncheck();
  await fill('Group', 'sta*');
  await fill('Role', 'Editors');
  await inspect(page, 'access');
  await page.getByRole('button', { name: 'Save connector' }).click();
  await expect(page.getByRole('dialog')).toBeHidden();

  const ana = await newPage();
  await signInAs(ana, 'one', '/me/profile');
  await expect(ana.getByText('ana · ana@example.org')).toBeVisible();
  expect(await accountOf(admin, 'ana')).toMatchObject({ roles: ['Editors'], profile: 'standard' });
});

test('a token with any fault lets nobody in', async ({ request, admin }) => {
  const faults: [Fault, string][] = [
    [{ claims: { iss: 'https://other.example.org' } }, 'another issuer'],
    [{ claims: { aud: 'other' } }, 'another application'],
    [{ claims: { aud: ['skep', 'other'], azp: 'other' } }, 'another application'],
    [{ claims: { exp: 1000 } }, 'has expired'],
    [{ claims: { exp: undefined } }, 'malformed'],
    [{ claims: { nonce: 'other' } }, 'another sign-in'],
    [{ claims: { sub: 'one' } }, 'two different people'],
    [{ claims: { groups: null, _claim_names: { groups: 'src1' } } }, 'leaves out your groups'],
    [{ header: { alg: 'none' } }, 'signed with a method'],
    [{ header: { alg: 'HS256' } }, 'signed with a method'],
    [{ key: newKey() }, 'keys has signed it'],
  ];
  const attempt = async (fault?: Fault) => {
    provider.fault = fault;
    const answer = await request.get(START);
    return answer.url().includes('/callback') ? answer : request.get(`${answer.url()}?subject=two`);
  };
  for (const [fault, message] of faults) {
    const answer = await attempt(fault);
    expect(await answer.text()).toContain(message);
    expect(answer.status()).toBe(401);
  }
  expect((await admin.send('GET', '/a/user/bob')).status).toBe(404);
  const accepted = await attempt();
  expect(accepted.status()).toBe(200);
  expect((await request.get(accepted.url())).status()).toBe(401);
});

test('refusals are explained @long', async ({ page }) => {
  for (const [subject, message] of [
    ['namesake', 'an administrator must link it'],
    ['unverified', 'did not send the claim preferred_username'],
    ['', 'access_denied'],
    ['outsider', 'has no access here'],
  ]) {
    await signInAs(page, subject);
    await expect(page.getByRole('alert')).toContainText(message);
  }
  await inspect(page, 'refused');
  const alias = ['--url', provider.issuer.replace('localhost', '127.0.0.1'), '--client-id', 'skep'];
  expect(await connector('add', 'alias', '--kind', 'oidc', ...alias)).toContain('calls itself');
});

test('a sync client connects by a button, and a leaver loses it @long', async ({
  page,
  request,
}) => {
  const begun = await request.post('/index.php/login/v2');
  const flow = (await begun.json()) as { login: string; poll: { endpoint: string; token: string } };
  const poll = () => request.post(flow.poll.endpoint, { form: { token: flow.poll.token } });
  const linked = await request.get(START + new URL(flow.login).search);
  expect((await request.get(`${linked.url()}?subject=two`)).status()).toBe(200);
  expect((await poll()).status(), 'a mere link connects nothing').toBe(404);
  await signInAs(page, 'two', flow.login);
  await expect(page.getByText('Your device is connected')).toBeVisible();
  const { appPassword } = (await (await poll()).json()) as { appPassword: string };
  expect(await davStatus('bob', appPassword)).toBe(207);
  provider.people.two = { preferred_username: 'bob', groups: [] };
  await signInAs(page, 'two');
  await expect(page.getByRole('alert')).toContainText('has no access here');
  expect(await davStatus('bob', appPassword)).toBe(401);
});

test('a renamed person keeps the account and its second factor @long', async ({ page, admin }) => {
  await signInAs(page, 'one', '/me/security');
  await page.getByRole('button', { name: 'Add authenticator app' }).click();
  const key = (await page.getByRole('group', { name: 'Key' }).innerText()).trim();
  await page.getByLabel('Code from the app').fill(totp(key));
  await page.getByRole('button', { name: 'Turn on' }).click();
  await expect(page.getByText('Your recovery codes')).toBeVisible();

  provider.people.one = { preferred_username: 'anna', realm_access: { roles: ['it'] } };
  await connector(
    'set',
    'example-id',
    '--groups-claim',
    'realm_access.roles',
    '--admin-group',
    'it',
  );
  await signInAs(page, 'one', '/me/profile');
  await page.getByLabel('Code', { exact: true }).fill(totp(key, 1));
  await page.keyboard.press('Enter');
  await expect(page.getByText('ana · ana@example.org')).toBeVisible();
  expect(await accountOf(admin, 'ana')).toMatchObject({ roles: [], profile: 'admin' });
});
