// Nobody puts a file under a colleague's public link without being told.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { button, choose, folderWith, names, replaceFolder, row } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { createLink } from './support/shares';
import { press, submit } from './support/steps';
import { onDisk, upload, uploadFolder } from './support/uploads';

const PUBLIC = 'A public link gives access.';

test('a move, a drop and an upload show a colleague’s link first', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'Press/a': '', pay: '', memo: '' });
  await createLink(admin, `${folder}/Press`, ['Download']);
  await signIn(page, await admin.createUser('Ben'), `/f/${folder}`);
  const dialog = page.getByRole('dialog');
  await row(page, 'pay').dragTo(row(page, 'Press'));
  await expect(dialog).toContainText('Press is public');
  await inspect(page, 'question');
  await submit(page, 'Cancel');

  const local = test.info().outputPath('Press/secret');
  mkdirSync(dirname(local), { recursive: true });
  writeFileSync(local, 'secret');
  await uploadFolder(page, dirname(local));
  await expect(dialog).toContainText('Press is public');
  await submit(page, 'Cancel');

  await choose(page, 'memo', 'Move…');
  await press(dialog, 'Press');
  await expect(dialog).toContainText(PUBLIC);
  await inspect(page, 'move');
  await submit(page, 'Move here');
  await expect(names(page)).toHaveText(['Press', 'pay']);
  await row(page, 'Press').dblclick();
  await expect(page.locator('.audience')).toContainText(PUBLIC);
  await upload(page, onDisk('news', 'news'));
  await expect(names(page)).toHaveText(['a', 'memo', 'news']);
  await inspect(page, 'line');
});

test('a new version and a restore ask too @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'Press/old': '', prices: 'list' });
  const ben = await admin.createUser('Ben');
  await ben.call('POST', '/a/tree/delete', { Nodes: [{ Path: `${folder}/Press/old` }] });
  for (const name of ['Press', 'prices'])
    await createLink(admin, `${folder}/${name}`, ['Download']);
  await signIn(page, ben, `/f/${folder}`);
  const dialog = page.getByRole('dialog');
  const chooser = page.waitForEvent('filechooser');
  await choose(page, 'prices', 'Upload a new version');
  await (await chooser).setFiles(onDisk('prices', 'costs'));
  await expect(dialog).toContainText('prices is public');
  expect(String(await ben.get(`${folder}/prices`))).toBe('list');
  await submit(page, 'Continue');
  await expect.poll(async () => String(await ben.get(`${folder}/prices`))).toBe('costs');

  await page.goto('/f/common-files/recycle_bin');
  await choose(page, 'old', 'Restore');
  await expect(dialog).toContainText('Press is public');
});

test('a copy from the past asks before it joins a public folder @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { offer: 'draft' });
  await admin.put(`${folder}/offer`, 'clean');
  await createLink(admin, folder, ['Download']);
  await signIn(page, admin, `/f/${folder}`);
  await press(page, 'Previous change');
  await expect(page.getByText('1 changed')).toBeVisible();
  await choose(page, 'offer', 'Restore…');
  await page.getByLabel('As a copy').check();
  const dialogs = page.getByRole('dialog');
  await press(dialogs, 'Restore');
  await press(dialogs.filter({ hasText: 'is public' }), 'Cancel');
  await expect(dialogs).toHaveCount(0);
  expect((await admin.send('GET', `/a/tree/stat/${folder}/offer (2)`)).status).toBe(404);
});

test('nothing goes into a folder that has taken the chosen name @long', async ({ page, admin }) => {
  for (const verb of ['Move', 'Copy']) {
    const folder = await folderWith(admin, { 'Out/a': '', pay: '' });
    if (verb === 'Move') await signIn(page, admin);
    await page.goto(`/f/${folder}`);
    const dialog = page.getByRole('dialog');
    await choose(page, 'pay', `${verb}…`);
    await press(dialog, 'Out');
    await expect(button(dialog, 'Who has access')).toBeEnabled();
    await expect(dialog).toContainText('There are no folders here');
    await replaceFolder(admin, `${folder}/Out`);
    await press(dialog, `${verb} here`);
    await expect(dialog.getByRole('alert')).toContainText(/moved or deleted/);
    expect((await admin.send('GET', `/a/tree/stat/${folder}/Out/pay`)).status).toBe(404);
  }
});
