// Extracting a zip archive through the upload queue.
import { randomBytes } from 'node:crypto';
import { openFolder } from './support/documents';
import { button, choose, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { press, submit } from './support/steps';
import { TWO_PARTS } from './support/uploads';
import { zip } from './support/zip';

test('an archive becomes a folder, unless it leads out of that', async ({ page, admin }) => {
  const folder = await openFolder(page, admin, {
    'Hive.zip': zip([
      { name: Buffer.from('Berichte\\\x9abersicht M\x84rz.txt', 'latin1'), content: 'honey' },
      { name: 'a.txt', content: 'first' },
      { name: 'a.txt', content: 'second' },
      { name: 'Empty/' },
      { name: '__MACOSX/._a.txt', content: 'fork' },
    ]),
    'Out.zip': zip([{ name: 'fine.txt' }, { name: '../out.txt' }]),
  });
  const dialog = page.getByRole('dialog');
  await choose(page, 'Out.zip', 'Extract…');
  await expect(dialog.getByRole('alert')).toContainText('“../out.txt” would end up outside');
  await expect(button(dialog, 'Extract')).toBeDisabled();
  await inspect(page, 'refused');
  await press(dialog, 'Cancel');

  await choose(page, 'Hive.zip', 'Extract…');
  await expect(dialog).toContainText('aren’t Unicode');
  await expect(button(dialog, 'Extract')).toBeDisabled();
  await inspect(page, 'asking');
  await dialog.getByLabel('Encoding of the names').selectOption('IBM850');
  await expect(dialog).toContainText('Hive gets 3 files');
  await expect(dialog).toContainText('1 file gets another name');
  await inspect(page, 'extract');
  await submit(page, 'Extract');
  await expect(page.getByText('3 files uploaded')).toBeVisible();
  await expect(names(page)).toHaveText(['Hive', 'Hive.zip', 'Out.zip']);
  await choose(page, 'Hive', 'Open');
  await expect(names(page)).toHaveText(['Berichte', 'Empty', 'a (2).txt', 'a.txt']);
  const texts = { 'Berichte/Übersicht März.txt': 'honey', 'a.txt': 'first', 'a (2).txt': 'second' };
  for (const [path, text] of Object.entries(texts))
    expect(String(await admin.get(`${folder}/Hive/${path}`))).toBe(text);
});

test('large files survive a pause, and damaged ones are not stored @long', async ({
  page,
  admin,
}) => {
  const large = Buffer.concat([randomBytes(5 << 20), Buffer.alloc(2 * TWO_PARTS, 'comb')]);
  const folder = await openFolder(page, admin, {
    'a.zip': zip([
      { name: 'Hive/large', content: large },
      { name: 'Hive/bad-sum', content: Buffer.alloc(TWO_PARTS), crc: 1 },
      { name: 'Hive/too-long', content: Buffer.alloc(TWO_PARTS), size: 10 },
      { name: 'Hive/small', content: 'wax' },
    ]),
  });
  let isHeld = false;
  await page.route('**/a/skep/uploads/**/large', async (route) => {
    if (route.request().headers()['x-skep-part'] === '1' && !isHeld) isHeld = true;
    else await route.continue();
  });
  await choose(page, 'a.zip', 'Extract…');
  await expect(page.getByRole('textbox', { name: 'Folder', exact: true })).toHaveValue('Hive');
  await submit(page, 'Extract');
  await expect.poll(() => isHeld).toBe(true);
  await press(page, 'Pause all');
  await press(page, 'Resume all');
  const tray = page.getByRole('region', { name: 'Uploads' });
  await expect(tray).toContainText('2 files uploaded');
  await expect(tray).toContainText('bad-sum: This file wasn’t stored: it is damaged');
  await expect(tray).toContainText('too-long: This file wasn’t stored');
  expect(large.equals(await admin.get(`${folder}/Hive/large`))).toBe(true);
  await choose(page, 'Hive', 'Open');
  await expect(names(page)).toHaveText(['large', 'small']);
  await press(tray, 'Close uploads');
  await submit(page, 'Give up');
});

test('a second extraction gets a new folder, or asks before it replaces @long', async ({
  page,
  admin,
}) => {
  const members = [
    { name: 'same.txt', content: 'same' },
    { name: 'edited.txt', content: 'old' },
  ];
  const folder = await openFolder(page, admin, { 'Hive.zip': zip(members) });
  await admin.mkdir(`${folder}/Hive`);
  await admin.put(`${folder}/Hive/same.txt`, 'same');
  await admin.put(`${folder}/Hive/edited.txt`, 'new');
  await choose(page, 'Hive.zip', 'Extract…');
  await expect(page.getByRole('textbox', { name: 'Folder', exact: true })).toHaveValue('Hive (2)');
  await submit(page, 'Extract', { Folder: 'Hive' });
  await expect(page.getByText('1 file uploaded')).toBeVisible();
  await expect(page.getByText('1 file already exists')).toBeVisible();
  expect(String(await admin.get(`${folder}/Hive/edited.txt`))).toBe('new');
});

test('a file is inflated only as far as it is sent @long', async ({ page, admin }) => {
  await openFolder(page, admin, {
    'a.zip': zip([{ name: 'zeros', content: Buffer.alloc(400 << 20) }]),
  });
  let isHeld = false;
  await page.route('**/a/skep/uploads/**/zeros', async (route) => {
    if (route.request().headers()['x-skep-part'] === '2') isHeld = true;
    else await route.continue();
  });
  await choose(page, 'a.zip', 'Extract…');
  await submit(page, 'Extract');
  await expect.poll(() => isHeld).toBe(true);
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('HeapProfiler.collectGarbage');
  const { backingStorageSize } = await devtools.send('Runtime.getHeapUsage');
  expect(backingStorageSize).toBeLessThan(80 << 20);
  await press(page, 'Close uploads');
  await submit(page, 'Give up');
});

test('a reader is told to extract elsewhere @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const ben = await admin.createUser('Ben');
  await ana.mkdir('personal-files/Packs');
  await ana.put('personal-files/Packs/a.zip', zip([{ name: 'a.txt', content: 'honey' }]));
  const Room = {
    Label: 'Packs',
    RootNodes: [{ Path: 'personal-files/Packs' }],
    ACLs: { [ben.uuid]: { Actions: [{ Name: 'read', Value: '1' }] } },
  };
  const { Slug } = (await ana.call('PUT', '/a/share/cell', { Room })) as { Slug: string };
  await signIn(page, ben, `/f/${Slug}`);
  await choose(page, 'a.zip', 'Extract…');
  await expect(page.getByRole('dialog')).toContainText('Choose another place.');
});
