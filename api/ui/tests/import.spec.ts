// The import of people from what a spreadsheet saves.
import { sample } from './support/documents';
import { button } from './support/files';
import { checkAccessibility, Client, expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { press, submit } from './support/steps';
import { onDisk } from './support/uploads';

test('all rows are shown and checked before anybody is created', async ({ page, admin }) => {
  const [first, second] = [unique('jm'), unique('Ana.Silva')];
  function choose(password: string) {
    const lines = [
      'Staff 2027;;;',
      'Username;Name;Room;Password',
      `${first};Jürgen Müller;1;long enough`,
      ';;;',
      `${second};"Silva; Ana";2;${password}`,
    ];
    const file = onDisk(`${password}.csv`, Buffer.from(lines.join('\r\n'), 'latin1'));
    return page.getByLabel('CSV file').setInputFiles(file);
  }
  await signIn(page, admin, '/admin/people');
  await press(page, 'Import');
  const dialog = page.getByRole('dialog');
  await choose('short');
  await expect(dialog.locator('tbody tr')).toContainText([
    /5.*at least 8 characters/s,
    'Jürgen Müller',
  ]);
  await expect(dialog).toContainText('These columns are skipped: Room');
  await expect(button(dialog, 'Import people')).toBeDisabled();
  await checkAccessibility(page);
  await inspect(page, 'import');
  await choose('long enough too');
  await expect(dialog).toContainText('creates 2 accounts');
  await submit(page, 'Import people');
  expect(await new Client(first, 'long enough').call('GET', '/a/skep/start')).toMatchObject({
    DisplayName: 'Jürgen Müller',
  });
});

test('a workbook is imported with the groups that it needs', async ({ page, admin }) => {
  await signIn(page, admin, '/admin/people');
  await press(page, 'Import');
  const dialog = page.getByRole('dialog');
  await page
    .getByLabel('Excel or CSV file')
    .setInputFiles(onDisk('People.xlsx', sample('People.xlsx')));
  await expect(dialog).toContainText('Only the sheet “Staff” is read');
  await expect(button(dialog, 'Import people')).toBeDisabled();
  await page.getByLabel('Create the missing groups').check();
  await expect(dialog).toContainText('creates 1 account');
  await inspect(page, 'workbook');
  await submit(page, 'Import people');
  expect(await admin.call('GET', '/a/user/jkohler')).toMatchObject({
    GroupPath: expect.stringContaining('/Apiary/North'),
    Attributes: { displayName: 'Jon Kohler' },
  });
});

test('a colleague’s account gets a newcomer’s address only with a tick', async ({
  page,
  admin,
}) => {
  const ben = await admin.createUser('Ben');
  const file = `username,name,email\n${ben.login},Benita Fox,benita@example.org`;
  await signIn(page, admin, '/admin/people');
  await press(page, 'Import');
  const dialog = page.getByRole('dialog');
  const tick = dialog.getByLabel('Give 1 existing account another email address');
  await page.getByLabel('CSV file').setInputFiles(onDisk('people.csv', file));
  await expect(dialog.locator('tbody tr')).toContainText(`Replaces ${ben.name}`);
  await expect(button(dialog, 'Import people')).toBeDisabled();
  await inspect(page, 'taken-username');
  await tick.check();
  await expect(dialog).toContainText(`Changes the account of ${ben.name}`);
  await page.getByLabel('CSV file').setInputFiles(onDisk('others.csv', file));
  await expect(tick).not.toBeChecked();
  await tick.check();
  await submit(page, 'Import people');
  expect(await admin.call('GET', `/a/user/${ben.login}`)).toMatchObject({
    Attributes: { email: 'benita@example.org' },
  });
});
