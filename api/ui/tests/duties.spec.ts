// The console as a help desk and an auditor see it, and the report of all shares.
import { readFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { folderWith } from './support/files';
import { expect, signIn, test, unique, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell, createLink } from './support/shares';
import { chooseAction, fill, press, submit } from './support/steps';

async function onDuty(admin: Client, duty: string) {
  const [person, Uuid] = [await admin.createUser('Dee'), crypto.randomUUID()];
  await admin.call('PUT', `/a/role/${Uuid}`, { Label: unique('Duty'), Duties: [duty] });
  await admin.call('PUT', `/a/user/roles/${person.login}`, { Roles: [{ Uuid }] });
  return person;
}

const screensOf = (page: Page) => page.locator('.side section a');

async function filterByOwner(page: Page, owner: Client) {
  await fill(page, { Owner: owner.login });
  await page.keyboard.press('Enter');
}

test('a help desk sets a quota and disables an account', async ({ page, admin }) => {
  const [desk, ana] = [await onDuty(admin, 'help-desk'), await admin.createUser('Ana')];
  await signIn(page, desk);
  await page.getByRole('button', { name: /^Account/ }).click();
  await page.getByRole('menuitem', { name: 'Administration' }).click();
  await expect(screensOf(page)).toHaveText(['People']);
  await expect(page.getByText('Only an administrator can help').first()).toBeVisible();
  await inspect(page, 'help-desk');
  await fill(page, { 'Filter people': ana.login });
  await expect(page.getByRole('row')).toHaveCount(2);
  await chooseAction(page, ana.name, 'Set quota…');
  await inspect(page, 'quota');
  await submit(page, 'Save quota', { 'Quota (GB)': '2' });
  await chooseAction(page, ana.name, 'Disable account');
  await submit(page, 'Disable account');
  await expect(page.getByRole('row', { name: ana.name })).toContainText(/disabled.*2\sGB/s);
  expect((await ana.send('GET', '/a/skep/start')).status).toBe(401);
});

test('an auditor filters and exports the shares, and reads the log', async ({ page, admin }) => {
  const [auditor, ana] = [await onDuty(admin, 'auditor'), await admin.createUser('Ana')];
  const folder = await folderWith(ana, { 'a.txt': 'a' });
  await createLink(ana, folder, ['Preview', 'Download']);
  const guest = unique('guest');
  const { Uuid } = (await ana.call('PUT', `/a/user/${guest}`, {})) as { Uuid: string };
  await createCell(ana, [folder], { uuid: Uuid });
  await signIn(page, auditor, '/admin/shares');
  await expect(screensOf(page)).toHaveText(['All shares', 'Audit log', 'Who may do what']);
  await filterByOwner(page, ana);
  await expect(page.getByText(folder)).toHaveCount(2);
  await expect(page.getByRole('button', { name: 'Actions for' })).toHaveCount(0);
  await inspect(page, 'shares');
  await page.getByLabel('External members').check();
  await expect(page.locator('tbody tr')).toContainText([`External: ${guest}`]);
  const download = page.waitForEvent('download');
  await press(page, 'Export');
  const lines = (await readFile(await (await download).path(), 'utf8')).trim().split('\n');
  expect(lines.slice(1)).toEqual([expect.stringContaining(`cell,Piers,${ana.login}`)]);

  await screensOf(page).nth(1).click();
  await expect(page.getByRole('row', { name: auditor.name }).first()).toContainText('Export all');
  await page.goto(`/admin/policies?${new URLSearchParams({ user: ana.login, path: folder })}`);
  await expect(page.getByRole('status').filter({ hasText: 'Yes.' })).toBeVisible();
  await inspect(page, 'rights');
});

test('an administrator gives a duty, and pages through shares @long', async ({ page, admin }) => {
  const [ana, name] = [await admin.createUser('Ana'), unique('Desk')];
  const folder = await folderWith(ana, { 'oldest.txt': 'a' });
  const oldest = await createLink(ana, `${folder}/oldest.txt`, ['Preview']);
  for (let count = 0; count < 50; count++) await createLink(ana, folder, ['Preview']);
  await signIn(page, admin, '/admin/roles');
  await press(page, 'New role');
  await page.getByLabel('Help desk').check();
  await inspect(page, 'role');
  await submit(page, 'Create role', { Name: name });
  await expect(page.getByRole('row', { name })).toContainText('Help desk');

  await page.goto('/admin/shares');
  await filterByOwner(page, ana);
  await expect(page.locator('tbody tr')).toHaveCount(50);
  await press(page, 'Next page');
  await chooseAction(page, 'oldest.txt', 'Edit link');
  await expect(page.getByRole('dialog')).toContainText('oldest.txt');
  await page.keyboard.press('Escape');
  await chooseAction(page, 'oldest.txt', 'Turn off link');
  await submit(page, 'Turn off link');
  await expect(page.getByText('No share matches')).toBeVisible();
  expect((await page.request.get(oldest.LinkUrl)).status()).toBe(404);
  await page.getByLabel('No password').check();
  await expect(page.locator('tbody tr')).toHaveCount(50);
});
