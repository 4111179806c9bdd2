import type { Page } from '@playwright/test';
import { button, folderWith } from './support/files';
import { expect, signIn, test, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, pick, press, submit } from './support/steps';

async function idOf(admin: Client, path: string) {
  const { Node } = (await admin.call('GET', `/a/tree/stat/${path}`)) as { Node: { Uuid: string } };
  return Node.Uuid;
}

/** Stores a block on a single file, as earlier releases did. */
async function blockFile(admin: Client, person: Client, path: string) {
  const row = { RoleID: person.uuid, NodeID: await idOf(admin, path), EvenOnFile: true };
  await admin.call('PUT', '/a/acl', { ...row, Action: { Name: 'deny', Value: '1' } });
}

/** Tries to block a file in the console, and returns the dialog that offers a folder instead. */
async function offerFor(page: Page, person: string, path: string) {
  await chooseAction(page, 'Common Files', 'Access');
  await press(page, 'Set access');
  await pick(page, person);
  await page.getByLabel('Access', { exact: true }).selectOption('deny');
  await fill(page, { 'Only in this folder': path });
  await expect(button(page, 'Move into a closed folder')).toBeEnabled();
  await expect(button(page, 'Save access')).toBeDisabled();
  await press(page, 'Move into a closed folder');
  return page.getByRole('dialog', { name: 'Move into a closed folder' });
}

test('a file is blocked by a move into a closed folder @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const folder = await folderWith(admin, { 'pay.txt': 'old', 'taken/open.txt': 'open' });
  const [path, moved] = [`${folder}/pay.txt`, `${folder}/pay (closed)/pay.txt`];
  const id = await idOf(admin, path);
  await signIn(page, admin, '/admin/workspaces');
  const dialog = await offerFor(page, ben.name, path);
  await inspect(page, 'closed-folder');
  await fill(dialog, { 'Name of the new folder': 'taken' });
  await press(dialog, 'Move file');
  await expect(dialog.getByRole('alert')).toBeVisible();
  expect(String(await ben.get(`${folder}/taken/open.txt`))).toBe('open');

  await fill(dialog, { 'Name of the new folder': 'pay (closed)' });
  await dialog.getByLabel('Also close this path').check();
  await press(dialog, 'Move file');
  await expect(page.getByRole('dialog')).toHaveText([]);
  await expect(page.getByText(`Closed path: ${path}`)).toBeVisible();
  expect(await idOf(admin, moved)).toBe(id);
  await admin.put(`${moved}.part`, 'copy');
  await admin.put(path, 'exported again');
  for (const closed of [moved, `${moved}.part`, path])
    expect((await ben.send('GET', `/dav/${closed}`)).status).toBe(404);
  await press(page.getByRole('listitem').filter({ hasText: path }), 'Open this path again');
  await submit(page, 'Open path');
});

test('a file that cannot be moved leaves no folder or block @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const folder = await folderWith(admin, { 'pay.txt': 'old' });
  await signIn(page, admin, '/admin/workspaces');
  const dialog = await offerFor(page, ben.name, `${folder}/pay.txt`);
  await admin.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'MOVE', Path: `${folder}/pay.txt`, Target: `${folder}/renamed.txt` }],
  });
  await press(dialog, 'Move file');
  await expect(dialog.getByRole('alert')).toBeVisible();
  expect((await admin.send('GET', `/a/tree/stat/${folder}/pay (closed)`)).status).toBe(404);
  const search = { Queries: [{ RoleIDs: [ben.uuid] }] };
  expect(await admin.call('POST', '/a/acl', search)).toMatchObject({ Total: 0 });
});

test('the path of a blocked file can be closed @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const folder = await folderWith(admin, { 'pay (1).txt': 'old', 'pay (1).txt2': 'open' });
  const Path = `${folder}/pay (1).txt`;
  await blockFile(admin, ben, Path);
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');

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
  await blockFile(admin, ben, Path);
  await signIn(page, admin, '/admin/workspaces');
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
