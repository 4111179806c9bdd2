import { readFileSync } from 'node:fs';
import { checkAccessibility, Client, expect, signIn, test, unique } from './support/fixture';
import { chooseAction, fill, goTo, pick, press, submit } from './support/steps';

test('a new person gets and loses access to a new workspace through their group', async ({
  page,
  admin,
}) => {
  const [group, workspace] = [unique('sales'), unique('offers')];
  const eva = new Client(unique('eva'), 'a password for Eva');
  const read = async () =>
    (await eva.send('PROPFIND', `/dav/${workspace}`, undefined, { depth: '0' })).status;
  await signIn(page, admin, '/admin/roles');
  await press(page, 'New group');
  await submit(page, 'Create group', { Name: group });
  await goTo(page, 'People');
  await press(page, 'New person');
  await page.getByLabel('Group', { exact: true }).selectOption(group);
  await submit(page, 'Create account', { Username: eva.login, Password: eva.password });
  await goTo(page, 'Workspaces');
  await press(page, 'New workspace');
  await submit(page, 'Create workspace', { Name: workspace });
  expect(await read()).toBe(404);

  await chooseAction(page, workspace, 'Access');
  await press(page, 'Set access');
  await pick(page, group);
  await submit(page, 'Save access');
  expect(await read()).toBe(207);
  expect((await eva.send('PUT', `/dav/${workspace}/a.txt`, 'a')).status).toBe(403);

  await press(page.getByRole('listitem').filter({ hasText: group }), 'Remove this entry');
  await submit(page, 'Remove entry');
  expect(await read()).toBe(404);
});

test('a folder is blocked for one person, and opened again @long', async ({ page, admin }) => {
  const [ben, folder] = [await admin.createUser('Ben'), `common-files/${unique('salaries')}`];
  await admin.mkdir(folder);
  await admin.put(`${folder}/a.txt`, 'a');
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Access', { exact: true }).selectOption('deny');
  await submit(page, 'Save access', { 'Only in this folder': folder });
  expect((await ben.send('GET', `/dav/${folder}/a.txt`)).status).toBe(404);
  await press(page.getByRole('listitem').filter({ hasText: folder }), 'Remove this entry');
  await submit(page, 'Remove entry');
  await ben.get(`${folder}/a.txt`);
});

test('a rule is tried, explained and enforced, and cannot lock its author out', async ({
  page,
  admin,
}) => {
  const ben = await admin.createUser('Ben');
  const [path, name] = [`common-files/${unique('plan')}.txt`, unique('Only from the office')];
  await ben.put(path, 'first');
  await signIn(page, admin, '/admin/policies');
  const why = page.getByRole('complementary');
  const draft = page.getByRole('region', { name: 'Draft' });
  await fill(why, { Username: ben.login, Item: path });
  await expect(why.getByRole('status')).toContainText(new RegExp(`Yes.*${ben.login}`, 'i'));

  await press(page, 'New rule');
  await pick(page, ben.name);
  await press(page, 'IP address');
  await submit(page, 'Try rule', { Name: name });
  await expect(draft).toContainText(
    `Block editing for ${ben.name} when the IP address is outside 10.0.0.0/8`,
  );
  await expect(draft).toContainText('Would have blocked 1 of');
  await expect(why.getByRole('status')).toContainText('No.');
  await checkAccessibility(page);
  await ben.put(path, 'a draft blocks nothing');
  await press(page, 'Save rule');
  await expect(draft).toBeHidden();
  expect((await ben.send('PUT', `/dav/${path}`, 'blocked')).status).toBe(403);
  await chooseAction(page, name, 'Delete rule');
  await submit(page, 'Delete rule');
  await ben.put(path, 'allowed again');

  await page.getByRole('tab', { name: 'Sign-in' }).click();
  await press(page, 'New rule');
  await page.getByRole('checkbox', { name: 'Everyone' }).check();
  await submit(page, 'Try rule', { Name: 'Closed' });
  await press(page, 'Save rule');
  await expect(draft.getByRole('alert')).toContainText('sign in');
});

test('the audit log shows new events and exports exactly the filtered ones', async ({
  page,
  admin,
}) => {
  const [ana, name] = [await admin.createUser('Ana'), unique('audited')];
  await admin.put(`common-files/${name}-by-another`, 'a');
  await ana.put(`common-files/${unique('unrelated')}`, 'a');
  await ana.put(`common-files/${name}-1`, 'a');
  await signIn(page, admin, `/admin/audit?user=${ana.login}`);
  await page.getByLabel('Filter by').selectOption('Item');
  await fill(page, { Filter: name });
  await press(page, 'Add filter');
  await expect(page.locator('tbody tr')).toHaveText([/audited.*-1/]);
  await ana.put(`common-files/${name}-2`, 'b');
  await expect(page.locator('tbody tr')).toHaveText([/audited.*-2/, /audited.*-1/]);

  await press(page, 'Export');
  await expect(page.getByRole('dialog')).toContainText('2 events match');
  const download = page.waitForEvent('download');
  await submit(page, 'Export events');
  const lines = readFileSync(await (await download).path(), 'utf8')
    .trim()
    .split('\n')
    .slice(1);
  expect(lines).toEqual([
    expect.stringContaining(`${name}-1`),
    expect.stringContaining(`${name}-2`),
  ]);
});

test('settings are stored, and a join token is shown with its command', async ({ page, admin }) => {
  const days = (await admin.call('GET', '/a/skep/audit/settings')).Days + 1;
  await signIn(page, admin, '/admin/settings');
  await fill(page, { 'Keep events for (days)': String(days) });
  for (const part of ['sharing', 'sign-in', 'audit', 'email']) {
    const stored = page.waitForResponse(
      (response) => response.request().method() === 'PUT' && response.status() < 500,
    );
    await press(page, `Save ${part} settings`);
    expect((await stored).status(), part).toBe(200);
  }
  expect(await admin.call('GET', '/a/skep/audit/settings')).toMatchObject({ Days: days });
  await goTo(page, 'Nodes');
  await press(page, 'Add a node');
  await press(page, 'Create join token');
  await expect(page.getByRole('group', { name: 'Join command' })).toContainText('--token skep1.');
});

test('an account is disabled, and deleted after its cell went to an heir @long', async ({
  page,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const cell = await ana.call('PUT', '/a/share/cell', {
    Room: { Label: 'Legacy' },
    CreateEmptyRoot: true,
  });
  await signIn(page, admin, '/admin/people');
  await fill(page, { 'Filter people': ana.login });
  await expect(page.locator('tbody tr')).toHaveCount(1);
  await chooseAction(page, ana.name, 'Edit');
  await page.getByLabel('Disabled').check();
  await submit(page, 'Save account');
  expect((await ana.send('GET', '/a/skep/start')).status).toBe(401);
  await chooseAction(page, ana.name, 'Delete account');
  await pick(page, ben.name);
  await submit(page, 'Delete account', { [`Type ${ana.login} to confirm`]: ana.login });
  expect((await ben.call('GET', `/a/share/cell/${cell.Uuid}`)).Owner.Login).toBe(ben.login);
});
