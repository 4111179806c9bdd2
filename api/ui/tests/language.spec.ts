import { execFileSync } from 'node:child_process';
import { folderWith, row } from './support/files';
import { expect, signIn, test } from './support/fixture';

test('every text goes through translation, and every catalogue is complete', () => {
  execFileSync(process.execPath, ['scripts/texts.mjs']);
});

test('the page changes its language and its direction', async ({ page, admin }) => {
  const folder = await folderWith(admin, { a: 'a'.repeat(1500), b: '' });
  await signIn(page, admin, '/me/profile');
  await page.getByLabel('Language').selectOption('Deutsch');
  await expect(page.locator('h1')).toHaveText('Einstellungen');
  await page.goto(`/f/${folder}`);
  await expect(page.getByPlaceholder('2 Elemente filtern')).toBeVisible();
  // Numbers follow the browser, which is British.
  await expect(row(page, 'a')).toContainText('1.5 KB');

  await page.evaluate(() => localStorage.setItem('skep.language', '"ar-XB"'));
  await page.reload();
  const list = await page.getByRole('grid').boundingBox();
  expect((await page.locator('.side').boundingBox())!.x).toBeGreaterThan(list!.x);
});
