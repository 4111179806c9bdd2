import { button, choose, folderWith, names, row } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';

test('an old version is compared, and restored as a new one', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'plan.txt': 'one\ntwo\nthree' });
  await admin.put(`${folder}/plan.txt`, 'one\nthree\nfour');
  await signIn(page, admin, `/f/${folder}`);
  await choose(page, 'plan.txt', 'Versions');
  await button(page, 'Compare').click();
  await expect(page.getByRole('deletion')).toHaveText(['two']);
  await expect(page.getByRole('insertion')).toHaveText(['four']);
  await button(page, 'Restore the older version').click();
  await expect(page.getByRole('tabpanel').getByRole('listitem')).toHaveCount(3);
  expect(String(await admin.get(`${folder}/plan.txt`))).toBe('one\ntwo\nthree');
  await checkAccessibility(page);
});

test('time travel shows a folder as it was, and restores from it', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'In/x': '', edited: 'then', lost: 'found', moved: '' });
  await admin.call('POST', '/a/tree/batch', {
    Operations: [
      { Type: 'PUT_FILE', Path: `${folder}/edited`, Contents: 'now' },
      { Type: 'PUT_FILE', Path: `${folder}/added` },
      { Type: 'DELETE', Path: `${folder}/lost` },
      { Type: 'MOVE', Path: `${folder}/moved`, Target: `${folder}/In/moved` },
    ],
  });
  await signIn(page, admin, `/f/${folder}`);
  await button(page, 'Previous change').click();
  await expect(names(page)).toHaveText(['In', 'edited', 'lost', 'moved']);
  await expect(row(page, 'lost')).toContainText('Deleted by Administrator');
  await expect(row(page, 'moved')).toContainText('Moved to In');
  await expect(page.getByText('1 deleted, 2 changed, 1 moved and 1 added')).toBeVisible();
  await checkAccessibility(page);
  const dialog = page.getByRole('dialog');
  await choose(page, 'edited', 'Preview');
  await expect(dialog.locator('pre')).toHaveText('then');
  await page.keyboard.press('Escape');

  for (const [name, where] of [
    ['lost', 'In the original place'],
    ['edited', 'As a copy'],
  ]) {
    await choose(page, name, 'Restore…');
    await dialog.getByLabel(where).check();
    await button(dialog, 'Restore').click();
    await expect(dialog).toBeHidden();
  }
  for (const [name, text] of Object.entries({
    lost: 'found',
    edited: 'now',
    'edited (2)': 'then',
  })) {
    expect(String(await admin.get(`${folder}/${name}`))).toBe(text);
  }
  await button(page, 'Restore folder…').click();
  await button(dialog, 'Restore').click();
  await page.getByRole('link', { name: 'Back to now' }).click();
  await expect(page.getByRole('main')).toHaveAttribute('aria-busy', 'false');
  await expect(names(page)).toHaveText(['In', 'edited', 'lost', 'moved']);
  expect(String(await admin.get(`${folder}/edited`))).toBe('then');
});

test('a restore into a later link asks first @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { offer: 'draft' });
  await admin.put(`${folder}/offer`, 'clean');
  await admin.call('PUT', '/a/share/link', {
    ShareLink: { RootNodes: [{ Path: folder }], Permissions: ['Download'] },
  });
  await signIn(page, admin, `/f/${folder}`);
  await button(page, 'Previous change').click();
  await expect(page.getByText('1 changed')).toBeVisible();
  const dialogs = page.getByRole('dialog');
  const question = dialogs.filter({ hasText: 'link that was created later' });
  for (const [answer, text] of [
    ['Cancel', 'clean'],
    ['Restore and share', 'draft'],
  ]) {
    await button(page, 'Restore folder…').click();
    await button(dialogs, 'Restore').click();
    await button(question, answer).click();
    await expect(dialogs).toHaveCount(0);
    expect(String(await admin.get(`${folder}/offer`))).toBe(text);
  }
});

test('the side panel shows an item as it was @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { lost: 'found' });
  await admin.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'DELETE', Path: `${folder}/lost` }],
  });
  await signIn(page, admin, `/f/${folder}`);
  await button(page, 'Previous change').click();
  await choose(page, 'lost', 'Details and tags');
  const panel = page.getByRole('complementary', { name: 'Details of lost' });
  await expect(panel.getByRole('tab')).toHaveText(['Details at that time']);
  await panel.getByText('Checksum').click();
  await expect(panel).toContainText(/5 B.*BLAKE3\)\s*[0-9a-f]{64}/s);
  await expect(panel.getByRole('alert')).toHaveText([]);
  await expect(panel.getByLabel('Add a tag')).toBeHidden();
  await checkAccessibility(page);
});

test('the recycle bin says how long it keeps items @long', async ({ page, admin }) => {
  const limit = (seconds: number, bytes: number) =>
    admin.call('POST', '/a/config/datasource/pydiods1', {
      StorageConfiguration: {
        'skep:recycle_seconds': String(seconds),
        'skep:recycle_bytes': String(bytes),
      },
    });
  await admin.send('DELETE', `/dav/${await folderWith(admin)}`);
  await limit(30 * 86_400, 5e12);
  await signIn(page, admin, '/f/common-files/recycle_bin');
  await expect(page.getByRole('main')).toContainText(/after 30 days here\.\s+Above 5 TB/);
  await limit(0, 0);
  await page.reload();
  await expect(page.getByRole('main')).toContainText('Items stay here until');
});
