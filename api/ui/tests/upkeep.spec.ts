// Looks after jobs, old versions and people in the console.

import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';
import { chooseAction, goTo, press, submit } from './support/steps';

test('a failed job shows its steps and log, and is run again @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await ana.mkdir('personal-files/to');
  for (const name of ['a', 'c']) await ana.put(`personal-files/${name}`, name);
  const nodes = ['a', 'b', 'c'].map((name) => `personal-files/${name}`);
  await ana.call('PUT', '/a/jobs/user/copy', {
    JsonParameters: JSON.stringify({ nodes, target: 'personal-files/to', targetParent: true }),
  });
  await signIn(page, admin, '/admin/jobs');
  await page.getByRole('row', { name: ana.login }).getByRole('button').first().click();
  const items = (name: string) => page.getByRole('list', { name }).getByRole('listitem');
  await expect(items('Steps')).toContainText(['Finished', 'Error', 'Not started']);
  await expect(items('Log')).toContainText([`Queued by ${ana.login}`, 'Started on n', 'Failed']);
  await checkAccessibility(page);

  await ana.put('personal-files/b', 'b');
  await press(page, 'Run again');
  await submit(page, 'Run again');
  await expect(items('Steps')).toHaveText([/files\/b\s+Finished/, /files\/c\s+Finished/]);
  expect(String(await ana.get('personal-files/to/c'))).toBe('c');
});

test('a person’s storage, last sign-in and protocols are shown @long', async ({
  page,
  admin,
  newPage,
}) => {
  const ben = await admin.createUser('Ben');
  await admin.call('PUT', `/a/user/${ben.login}`, { Attributes: { 'skep:quota_bytes': '9000' } });
  await ben.put('personal-files/a', 'x'.repeat(3000));
  await ben.call('POST', '/a/tree/create', {
    Nodes: [{ Path: 'personal-files/d', Type: 'COLLECTION' }],
  });
  await signIn(page, admin, '/admin/people');
  await page.getByLabel('Filter people').fill(ben.login);
  const row = page.getByRole('row', { name: ben.login });
  await expect(row).toContainText('Never');
  await signIn(await newPage(), ben);
  await chooseAction(page, ben.name, 'Sign out everywhere');
  await submit(page, 'Sign out everywhere');
  await expect(row).toContainText('Today');
  await chooseAction(page, ben.name, 'Access and sessions');
  await expect(page.getByRole('list', { name: 'Storage' })).toContainText('3 KB of 9 KB used');
  await checkAccessibility(page);

  await chooseAction(page, ben.name, 'Show in the audit log');
  const events = page.getByRole('table', { name: 'Events' });
  await expect(events).toContainText('Sign in');
  await page.getByLabel('Filter by').selectOption('Protocol');
  await page.getByRole('combobox', { name: 'Protocol' }).selectOption('WebDAV');
  await press(page, 'Add filter');
  await expect(events).not.toContainText('Sign in');
  await events.getByText('Write file').click();
  await expect(page.getByRole('complementary', { name: 'Write file' })).toContainText('WebDAV');
  await checkAccessibility(page);
});

test('the removal of old versions is stopped and resumed @long', async ({ page, admin }) => {
  const name = unique('archive');
  await signIn(page, admin, '/admin/datasources');
  await press(page, 'New datasource');
  await submit(page, 'Create datasource', { Name: name });
  const row = page.getByRole('row', { name });
  await expect(row).toContainText('0 B in');
  await admin.call('PUT', `/a/workspace/${name}`, {
    RootUUIDs: [`DATASOURCE:${name}`],
    Attributes: '{"DEFAULT_RIGHTS":"rw"}',
  });
  for (const text of ['one', 'two', 'four']) await admin.put(`${name}/a.txt`, text);
  await expect(row).toContainText('6 B (60%) in old versions');
  await chooseAction(page, name, 'Stop removing old versions');
  await submit(page, 'Stop removing old versions');
  await expect(row).toContainText('paused');
  await expect(row).toContainText('3 of 3 voters online');
  await checkAccessibility(page);

  const KeepPeriods = [{ IntervalStart: '0', MaxNumber: 1 }];
  await admin.call('POST', '/a/config/versioning/one', {
    Name: 'Only one',
    KeepPeriods,
    KeepAllSeconds: 1,
  });
  await chooseAction(page, name, 'Edit');
  await page.getByLabel('Versioning policy').selectOption('Only one');
  await expect(page.getByRole('dialog')).toContainText('the oldest is from');
  await submit(page, 'Save datasource');
  await goTo(page, 'Workspaces');
  await expect(row).toContainText(`Only one from the datasource ${name}`);
  await goTo(page, 'Versioning');
  const removal = page.getByRole('table', { name: 'Removing old versions' }).locator(row);
  await expect(removal).toContainText('6 B');
  await checkAccessibility(page);
  await chooseAction(page, `the datasource ${name}`, 'Resume removing old versions');
  await submit(page, 'Resume removing old versions');
  await expect(removal).toContainText('3 B');
});
