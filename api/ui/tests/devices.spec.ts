import { Client, expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, press, submit } from './support/steps';

test('a device gets its address and a password, and a program an S3 key', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const value = (name: string) => page.getByRole('group', { name, exact: true }).innerText();
  await signIn(page, ana, '/me/devices');
  await press(page, 'macOS');
  const { pathname } = new URL(await value('Address'));
  await press(page, 'Create password');
  const device = new Client(await value('Username'), await value('Password'));
  expect((await device.send('PROPFIND', pathname, undefined, { depth: '1' })).status).toBe(207);
  await inspect(page, 'devices');

  await press(page, 'S3');
  await press(page, 'Create key');
  const keys = [await value('Access key')];
  expect(await value('Commands')).toContain(await value('Secret key'));
  await page.getByRole('tab', { name: 'Tokens' }).click();
  await press(page, 'New S3 key');
  await fill(page, { Label: 'Backup' });
  await press(page, 'Create key');
  keys.push(await value('Access key'));
  await submit(page, 'Done');
  for (const key of keys) await expect(page.getByRole('table')).toContainText(key);
  await inspect(page, 'tokens');
  await chooseAction(page, 'Backup', 'Revoke');
  await submit(page, 'Revoke token');
  await expect(page.getByRole('table')).not.toContainText(keys[1]);
});
