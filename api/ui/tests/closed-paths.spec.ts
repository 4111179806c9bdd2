import { button, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { chooseAction, fill, pick, press, submit } from './support/steps';

test('a blocked file gets a warning, and its path can be closed @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const folder = await folderWith(admin, { 'pay (1).txt': 'old', 'pay (1).txt2': 'open' });
  const Path = `${folder}/pay (1).txt`;
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Access', { exact: true }).selectOption('deny');
  await fill(page, { 'Only in this folder': Path });
  await expect(page.getByRole('dialog')).toContainText('This is a single file');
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
