// What the people outside all groups that are kept apart see, and how the console changes it.
import type { Schema } from '../src/core/schema';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { useOwnCluster } from './support/own-cluster';
import { chooseAction, press, submit } from './support/steps';

useOwnCluster(1);

test('only a flag shows them the people who are kept apart @long', async ({ page, admin }) => {
  const [ana, bob] = [await admin.createUser('Ana'), await admin.createUser('Bob')];
  for (const [name, { login }] of [
    ['central', ana],
    ['north', bob],
  ] as const) {
    await admin.call('PUT', `/a/user/${name}`, { IsGroup: true, KeepApart: name === 'north' });
    await admin.call('PUT', `/a/user/${login}`, { GroupPath: `/${name}` });
  }
  const findsBob = async () => {
    const found = (await ana.call('POST', '/a/user', {})) as Schema<'restUsersCollection'>;
    return found.Users.some(({ Login }) => Login === bob.login);
  };
  expect(await findsBob()).toBe(false);

  await signIn(page, admin, '/admin/roles');
  await expect(page.getByRole('main')).toContainText('They see only each other');
  await inspect(page, 'rest');
  for (const [action, finds] of [
    ['Let them see everybody', true],
    ['Let them see only each other', false],
  ] as const) {
    await press(page, action);
    await submit(page, action);
    expect(await findsBob(), action).toBe(finds);
  }
  await chooseAction(page, '/central', 'Edit');
  await page.getByLabel('Sees everybody').check();
  await inspect(page, 'central');
  await submit(page, 'Save group');
  await expect(page.getByRole('row', { name: 'central' })).toContainText('sees everybody');
  expect(await findsBob()).toBe(true);
});
