import { button, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, pick, press, submit } from './support/steps';

test('the path of a blocked file can be closed @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const folder = await folderWith(admin, { 'pay (1).txt': 'old', 'pay (1).txt2': 'open' });
  const Path = `${folder}/pay (1).txt`;
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Access', { exact: true }).selectOption('deny');
  await fill(page, { 'Only in this folder': Path });
  await submit(page, 'Save access');

  const entries = page.getByRole('listitem').filter({ hasText: Path });
  await press(entries, 'Also close this path');
  await submit(page, 'Close path');
  await expect(entries).toHaveCount(2);
  await expect(button(entries, 'Also close this path')).toBeHidden();
  await press(entries, 'Remove this entry');
  await submit(page, 'Remove entry');
  await admin.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'MOVE', Path, Target: `${folder}/old` }],
  });
  await admin.put(Path, 'new');
  expect((await ben.send('GET', `/dav/${Path}`)).status).toBe(404);
  expect(String(await ben.get(`${Path}2`))).toBe('open');

  await press(entries, 'Open this path again');
  await submit(page, 'Open path');
  expect(String(await ben.get(Path))).toBe('new');
});

test('the block of a deleted file is listed with its path @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const Path = `${await folderWith(admin, { 'pay.txt': 'old' })}/pay.txt`;
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Access', { exact: true }).selectOption('deny');
  await fill(page, { 'Only in this folder': Path });
  await submit(page, 'Save access');
  await admin.call('POST', '/a/tree/delete', { Nodes: [{ Path }], RemovePermanently: true });
  await admin.put(Path, 'new');
  expect((await ben.send('GET', `/dav/${Path}`)).status).toBe(404);
  await admin.call('POST', '/a/tree/delete', { Nodes: [{ Path }], RemovePermanently: true });

  await page.goto('/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');
  const entry = page.getByRole('listitem').filter({ hasText: Path });
  await expect(entry).toContainText('also applies to new items with this path');
  await inspect(page, 'deleted-file');
  await press(entry, 'Remove this entry');
  await submit(page, 'Remove entry');
  await admin.put(Path, 'open');
  expect(String(await ben.get(Path))).toBe('open');
});
