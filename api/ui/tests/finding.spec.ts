import { choose, folderWith, names, row } from './support/files';
import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { goTo, press } from './support/steps';

test('search begins in the folder, and its filters show counts @long', async ({ page, admin }) => {
  const word = unique('span').replace('-', '');
  const files = [`${word}.jpg`, `${word}.PNG`, `In/${word}.txt`, 'other'];
  const folder = await folderWith(admin, Object.fromEntries(files.map((name) => [name, ''])));
  await signIn(page, admin, `/f/${folder}`);
  await expect(names(page)).toHaveCount(4);
  await page.keyboard.type(`/${word}`);
  await expect(names(page)).toHaveText(files.slice(0, 2));
  await page.keyboard.press('Enter');
  await expect(page.locator('option')).toContainText([
    'Documents (1)',
    'Pictures (2)',
    'Videos (0)',
    'In the last day (3)',
  ]);
  await checkAccessibility(page);
  await page.getByLabel('Kind', { exact: true }).selectOption('image');
  await expect(page.locator('option')).toContainText(['In the last day (2)']);
  await page.goBack();
  await expect(names(page)).toHaveCount(4);
});

test.describe(() => {
  test.use({ timezoneId: 'Europe/Berlin' });

  test('search takes a range of days in the reader’s time zone @long', async ({ page, admin }) => {
    const folder = await folderWith(admin);
    const times = {
      'before.txt': '2023-12-31T23:59:59+01:00',
      'first.txt': '2024-01-01T00:00:00+01:00',
      'last.txt': '2024-12-31T23:59:59+01:00',
      'after.txt': '2025-01-01T00:00:00+01:00',
    };
    for (const [name, time] of Object.entries(times))
      await admin.send('PUT', `/dav/${folder}/${name}`, '', {
        'X-OC-Mtime': String(Date.parse(time) / 1000),
      });
    await signIn(page, admin, `/search?in=${folder}`);
    await page.getByLabel('Changed', { exact: true }).selectOption('Between two dates');
    await expect(page.getByText('What are you looking for?')).toBeVisible();
    await page.getByLabel('Last day').fill('2024-12-31');
    await expect(names(page)).toHaveText(['last.txt', 'first.txt', 'before.txt']);
    // The year passes through 0002, 0020 and 0202.
    await page.getByLabel('First day').pressSequentially('01012024');
    await expect(names(page)).toHaveText(['last.txt', 'first.txt']);
    await page.reload();
    await expect(page.getByLabel('First day')).toHaveValue('2024-01-01');
    await expect(names(page)).toHaveText(['last.txt', 'first.txt']);
    await inspect(page, 'date-range');
  });
});

test('a tag is kept without Enter, and lists only itself @long', async ({ page, admin }) => {
  const art = unique('art');
  await signIn(page, admin, `/f/${await folderWith(admin, { a: '', b: '', c: '' })}`);
  await choose(page, 'a', 'Details and tags');
  await page.getByLabel('Add a tag').pressSequentially(`${art}icle`);
  await row(page, 'b').getByRole('gridcell').nth(2).click();
  await expect(row(page, 'a')).toContainText(`${art}icle`);
  await page.getByLabel('Close details').click();
  // On a phone, going back closes the details while the field has the focus.
  await page.setViewportSize({ width: 390, height: 800 });
  await choose(page, 'b', 'Details and tags');
  await page.getByLabel('Add a tag').pressSequentially(art);
  await page.goBack();
  await page.setViewportSize({ width: 1280, height: 800 });
  await expect(page.getByRole('row').filter({ hasText: art })).toHaveCount(2);
  await page.goto(`/search?tag=${art}`);
  await expect(names(page)).toHaveText(['b']);
});

test('activities are grouped, and contacts jump to a letter @long', async ({ page, admin }) => {
  const zoe = await admin.createUser('Zoe');
  await admin.createUser('Ana');
  await folderWith(zoe, { 'Drawings/a': '', 'Drawings/b': '', 'Drawings/c': '' });
  await signIn(page, zoe, '/activity');
  await page.getByRole('tab', { name: 'My activity' }).click();
  await page.getByText(`${zoe.name} changed 3 files in Drawings`).click();
  await expect(page.locator('details').getByRole('link')).toHaveCount(3);
  await checkAccessibility(page);
  await goTo(page, 'Contacts');
  await expect(page.getByRole('table')).toContainText('Ana-');
  await press(page, 'Z');
  await expect(page.locator('td').first()).toContainText('Zoe-');
});
