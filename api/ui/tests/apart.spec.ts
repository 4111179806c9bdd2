// Keeping a group apart in the console, and what its members then see.
import { choose, folderWith } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, press, submit } from './support/steps';

test('a group that is kept apart finds only its own people', async ({ page, admin, newPage }) => {
  const [group, role, family] = [unique('north'), unique('Project'), unique('Kim')];
  const bob = await admin.createUser('Bob');
  const near = await admin.createUser(family);
  const far = await admin.createUser(family);
  await admin.call('PUT', `/a/user/${group}`, { IsGroup: true });
  // The people of the other tests share this cluster, and must go on seeing everybody.
  await admin.call('PUT', '/a/role/ROOT_GROUP', { SeesEverybody: true });
  for (const { login } of [bob, near])
    await admin.call('PUT', `/a/user/${login}`, { GroupPath: `/${group}` });

  await signIn(page, admin, '/admin/roles');
  await chooseAction(page, `/${group}`, 'Edit');
  await page.getByLabel('Keep apart').check();
  await expect(page.getByRole('dialog')).toContainText(/can still open .*Common Files/);
  await inspect(page, 'group');
  await submit(page, 'Save group');
  await press(page, 'New role');
  await page.getByLabel('Keep apart').check();
  await inspect(page, 'role');
  await submit(page, 'Create role', { Name: role });
  for (const name of [group, role])
    await expect(page.getByRole('row', { name })).toContainText('kept apart');
  await inspect(page, 'list');

  await admin.mkdir(`personal-files/${group}`);
  const ACLs = Object.fromEntries(
    [bob, far].map(({ uuid }) => [uuid, { RoleId: uuid, Actions: [{ Name: 'read', Value: '1' }] }]),
  );
  const Room = { Label: group, ACLs, RootNodes: [{ Path: `personal-files/${group}` }] };
  const cell = (await admin.call('PUT', '/a/share/cell', { Room })) as { Slug: string };
  const own = await newPage();
  await signIn(own, bob, `/f/${cell.Slug}`);
  await press(own, 'Members');
  await expect(own.getByRole('dialog')).toContainText('Name hidden');
  await expect(own.locator('body')).not.toContainText(far.name);
  await inspect(own, 'members');
  await own.goto(`/f/${await folderWith(bob, { 'a.txt': '' })}`);
  await choose(own, 'a.txt', 'Share…');
  await own.locator('dialog input[role=combobox]').fill(family);
  await expect(own.getByRole('option')).toHaveText([new RegExp(near.name)]);
});
