import { folderWith, names } from './support/files';
import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';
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
