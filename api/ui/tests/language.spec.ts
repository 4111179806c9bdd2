import { execFileSync } from 'node:child_process';
import { folderWith, row } from './support/files';
import { expect, signIn, test } from './support/fixture';

test('every text goes through translation, and every catalogue is complete', () => {
  execFileSync(process.execPath, ['scripts/texts.mjs']);
});

test('the page changes its language and its direction', async ({ page, newPage, admin }) => {
  const ana = await admin.createUser('Ana');
  const folder = await folderWith(ana, { a: 'a'.repeat(1500), b: '' });
  await signIn(page, ana, '/me/profile');
  await page.getByLabel('Language').selectOption('Deutsch');
  await expect(page.locator('h1')).toHaveText('Einstellungen');
  await page.goto(`/f/${folder}`);
  await expect(page.getByPlaceholder('2 Elemente filtern')).toBeVisible();
  // Numbers follow the browser, which is British.
  await expect(row(page, 'a')).toContainText('1.5 KB');

  const elsewhere = await newPage();
  await signIn(elsewhere, ana, '/me/profile');
  await expect(elsewhere.locator('h1')).toHaveText('Einstellungen');
  await elsewhere.getByLabel('Sprache').selectOption('Automatisch');
  await expect(elsewhere.locator('h1')).toHaveText('Settings');

  await page.evaluate(() => localStorage.setItem('skep.language', '"ar-XB"'));
  await page.reload();
  await expect(page.locator('html')).toHaveAttribute('dir', 'rtl');
  const list = await page.getByRole('grid').boundingBox();
  expect((await page.locator('.side').boundingBox())!.x).toBeGreaterThan(list!.x);
});
