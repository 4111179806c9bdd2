import { expect, signIn, test, unique } from './support/fixture';
import { chooseAction, fill, press, submit } from './support/steps';
import { totp } from './support/totp';

test('a person manages their tokens, sessions and second factor', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const folder = `common-files/${unique('backup')}`;
  await ana.mkdir(folder);
  await ana.put(`${folder}/a.txt`, 'a');
  const statusWith = async (token: string, method = 'GET') =>
    (
      await ana.send(method, `/dav/${folder}/a.txt`, undefined, {
        authorization: `Bearer ${token}`,
      })
    ).status;
  const shown = (name: string) =>
    page.getByRole('group', { name, exact: true }).locator('code').innerText();

  await signIn(page, ana, '/me/tokens');
  await press(page, 'New token');
  await page.getByLabel('Access').selectOption('View one folder');
  await fill(page, { Label: 'Laptop', Folder: folder });
  await press(page, 'Create token');
  const token = await shown('Token');
  await submit(page, 'Done');
  expect([await statusWith(token), await statusWith(token, 'DELETE')]).toEqual([200, 403]);
  await chooseAction(page, 'Laptop', 'Revoke');
  await submit(page, 'Revoke token');
  expect(await statusWith(token)).toBe(401);

  const { AccessToken } = await ana.call('POST', '/a/auth/token/personal', { Label: 'Stolen' });
  await page.reload();
  await press(page, 'Revoke all');
  await submit(page, 'Revoke tokens');
  expect(await statusWith(AccessToken)).toBe(401);

  const { JWT } = await ana.call('POST', '/a/frontend/session', {
    AuthInfo: { type: 'credentials', login: ana.login, password: ana.password },
  });
  await page.getByRole('tab', { name: 'Sessions' }).click();
  await expect(page.locator('tbody tr')).toHaveCount(2);
  await press(page, 'Sign out all others');
  await expect(page.locator('tbody tr')).toHaveText([/this device/]);
  expect(await statusWith(JWT)).toBe(401);

  await page.getByRole('tab', { name: 'Security' }).click();
  await press(page, 'Add authenticator app');
  await fill(page, {
    'Current password': ana.password,
    'Code from the app': totp(await shown('Key')),
  });
  await press(page, 'Turn on');
  expect((await shown('Recovery codes')).split('\n')).toHaveLength(10);
  await submit(page, 'I have saved them');
  expect((await ana.send('GET', `/dav/${folder}/a.txt`)).status).toBe(401);
  await press(page, 'Remove');
  await submit(page, 'Remove app', { 'Current password': ana.password });
  await ana.get(`${folder}/a.txt`);
});

test('a person changes their profile and password @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const password = 'a better password';
  await signIn(page, ana, '/me/profile');
  await press(page, 'Edit profile');
  await submit(page, 'Save profile', {
    Email: 'ana@example.org',
    'Current password': ana.password,
  });
  await page.getByRole('tab', { name: 'Security' }).click();
  await press(page, 'Change password');
  await submit(page, 'Change password', {
    'Current password': ana.password,
    'New password': password,
    'New password again': password,
  });
  await page.waitForURL(/login/);
  await signIn(page, { login: ana.login, password }, '/me/profile');
  await expect(page.getByRole('main')).toContainText('ana@example.org');
});
