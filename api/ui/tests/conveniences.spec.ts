// The script and options of public links, and what the file page adds where a browser allows it.

import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import type { Page, Route } from '@playwright/test';
import { button, choose, folderWith, names, replaceFolder, row } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { exifSegment } from './support/photo';
import { createLink } from './support/shares';
import { goTo, press, submit } from './support/steps';
import { dropFiles, onDisk, TWO_PARTS, uploadFirstPart } from './support/uploads';

const picture = (page: Page) => page.screenshot({ clip: { x: 0, y: 0, width: 80, height: 60 } });

test('visitors upload through a tray, and retry what failed @long', async ({ page, admin }) => {
  const folder = await folderWith(admin);
  await page.goto((await createLink(admin, folder, ['Preview', 'Upload'])).LinkUrl);
  await page.route('**/upload', (route) => route.abort(), { times: 1 });
  await page.getByLabel('Choose files to upload').setInputFiles(onDisk('offer.txt', 'offer'));
  const tray = page.getByRole('region', { name: 'Uploads' });
  await expect(tray.getByRole('alert')).toHaveText('The connection was interrupted.');
  await dropFiles(page, [onDisk('terms.txt', 'terms'), onDisk('recycle_bin', 'refused')]);
  await expect(tray.getByRole('status')).toHaveText('Uploaded: 1 / 3');
  const refused = tray.getByRole('listitem').filter({ hasText: 'recycle_bin' });
  await expect(refused.getByRole('alert')).toContainText('is reserved');
  await checkAccessibility(page);
  await press(refused, 'Cancel');
  await press(tray, 'Try again');
  await expect(page.getByRole('status')).toHaveText('2 files uploaded.');
  await expect(page.locator('a.item')).toHaveText(['offer.txt', 'terms.txt']);
  expect(String(await admin.get(`${folder}/offer.txt`))).toBe('offer');
});

test('a file that is added while the receipt loads is stored, once @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin);
  await page.goto((await createLink(admin, folder, ['Preview', 'Upload'])).LinkUrl);
  const hold = (url: string | RegExp) =>
    new Promise<Route>((resolve) => void page.route(url, resolve));
  const add = (name: string) =>
    page.evaluate((name) => {
      const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File(['text'], name));
      document.dispatchEvent(new DragEvent('drop', { dataTransfer }));
    }, name);
  const receipt = hold(/sent=1/);
  await add('say "hi"');
  expect((await receipt).request().isNavigationRequest()).toBe(false);
  const second = hold('**/upload');
  await add('report\\');
  const stored = await (await second).fetch();
  await button(page, 'Cancel').press('d');
  await (await second).fulfill({ response: stored });
  await expect(page.getByRole('status')).toHaveText('2 files uploaded.');
  await expect(page.locator('a.item')).toHaveText(['report\\', 'say "hi"']);
});

test('visitors browse, switch the layout and download by keys @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'North/pier.txt': 'pier', 'deck.txt': 'deck' });
  await page.goto('/login');
  await admin.put(`${folder}/site.png`, await picture(page));
  await page.goto((await createLink(admin, folder, ['Download'])).LinkUrl);
  const loadBy = (key: string) =>
    Promise.all([page.waitForEvent('load'), page.keyboard.press(key)]);
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowDown');
  const [saved] = await Promise.all([page.waitForEvent('download'), page.keyboard.press('d')]);
  expect(saved.suggestedFilename()).toBe('deck.txt');
  await loadBy('v');
  await expect(page.locator('.tiles .item')).toHaveText(['North', 'deck.txt', 'site.png']);
  await page.keyboard.press('?');
  await expect(page.getByText('Switch between list and grid')).toBeVisible();
  await checkAccessibility(page);
  await page.keyboard.press('Home');
  await loadBy('Enter');
  await expect(page.locator('.tiles .item')).toHaveText(['pier.txt']);
  await loadBy('Backspace');
  await expect(page.locator('.tiles .item')).toHaveCount(3);
});

test('an owner chooses a layout and names recipients @long', async ({ page, admin, request }) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { 'Drawings/deck.txt': 'deck' })}`);
  await choose(page, 'Drawings', 'Public link…');
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Layout, recipients').click();
  await dialog.getByLabel('Layout').selectOption('Grid');
  await dialog.getByRole('textbox', { name: 'Recipients' }).fill('Femi\ngus@example.org\n');
  await dialog.getByLabel('Only the recipients’ links work').check();
  const [answer] = await Promise.all([
    page.waitForResponse('**/a/share/link'),
    press(dialog, 'Create link'),
  ]);
  const { LinkUrl, TargetUsers } = await answer.json();
  await expect(button(dialog, 'Copy the link for Femi')).toBeVisible();
  await checkAccessibility(page);
  expect((await request.get(LinkUrl)).status()).toBe(404);
  expect(await (await request.get(TargetUsers.Femi.LinkUrl)).text()).toContain('class="blank"');
  await dialog.getByRole('textbox', { name: 'Recipients' }).fill('gus@example.org');
  await press(dialog, 'Save link');
  await submit(page, 'Done');
  expect((await request.get(TargetUsers.Femi.LinkUrl)).status()).toBe(404);
  expect((await request.get(TargetUsers['gus@example.org'].LinkUrl)).status()).toBe(200);
});

test('columns are chosen for each kind of folder @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await ana.put('personal-files/own', '');
  await signIn(page, ana, `/f/${await folderWith(admin, { shared: '' })}`);
  await press(page, 'View options');
  await page.getByRole('dialog').getByLabel('Size').check();
  await page.reload();
  await expect(names(page)).toHaveText(['shared']);
  await expect(button(page, 'Size')).toBeHidden();
  await page.goto('/f/personal-files');
  await expect(button(page, 'Size')).toBeVisible();
});

test('a dragged file carries its download, also from the past @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'a #1.txt': 'first' });
  async function draggedContent() {
    const offer = await row(page, 'a #1.txt').evaluate((element) => {
      const dataTransfer = new DataTransfer();
      element.dispatchEvent(new DragEvent('dragstart', { dataTransfer, bubbles: true }));
      return dataTransfer.getData('DownloadURL');
    });
    const url = offer.replace('application/octet-stream:a #1.txt:', '');
    return page.evaluate(async (url) => (await fetch(url)).text(), url);
  }
  await signIn(page, admin, `/f/${folder}`);
  expect(await draggedContent()).toBe('first');
  const before = new Date().toISOString();
  await admin.put(`${folder}/a #1.txt`, 'second');
  await page.goto(`/f/${folder}?at=${before}`);
  expect(await draggedContent()).toBe('first');
});

/** Drops the folder `Survey` into the open folder, and pauses its file after the first part. */
async function dropAndPause(page: Page) {
  // A test cannot answer the prompt for a real file, so the handle is one of the origin's own.
  await page.evaluate(async (length) => {
    const root = await navigator.storage.getDirectory();
    const handle = await root.getDirectoryHandle('Survey', { create: true });
    const writer = await (await handle.getFileHandle('big', { create: true })).createWritable();
    await writer.write(new Uint8Array(length).fill(7));
    await writer.close();
    Object.assign(DataTransferItem.prototype, { getAsFileSystemHandle: async () => handle });
  }, TWO_PARTS);
  const dropped = onDisk('Survey/big', Buffer.alloc(TWO_PARTS, 7)).replace(/\/big$/, '');
  await expect(page.getByText('This folder is empty')).toBeVisible();
  const { sent } = await uploadFirstPart(page, dropped, (page, path) => dropFiles(page, [path]));
  await press(page, 'Pause all');
  page.on('dialog', (question) => question.accept());
  return sent;
}

test('a dropped file resumes after a reload without being chosen @long', async ({
  page,
  admin,
}) => {
  const [folder, bytes] = [await folderWith(admin), Buffer.alloc(TWO_PARTS, 7)];
  await signIn(page, admin, `/f/${folder}`);
  const sent = await dropAndPause(page);
  await page.reload();
  await press(page, 'Resume');
  await expect(page.getByText('1 file uploaded')).toBeVisible();
  expect(sent).toEqual(['1']);
  expect(bytes.equals(await admin.get(`${folder}/Survey/big`))).toBe(true);
});

test('a dropped file does not resume into a namesake of its folder @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin);
  await signIn(page, admin, `/f/${folder}`);
  await dropAndPause(page);
  await replaceFolder(admin, folder);
  await page.reload();
  await press(page, 'Resume');
  await expect(page.getByText('1 failed')).toBeVisible();
  expect((await admin.send('GET', `/a/tree/stat/${folder}/Survey`)).status).toBe(404);
});

test('an empty folder is not dropped into a namesake @long', async ({ page, admin }) => {
  const [folder, dropped] = [await folderWith(admin), test.info().outputPath('Survey')];
  mkdirSync(`${dropped}/Empty`, { recursive: true });
  await signIn(page, admin, `/f/${folder}`);
  await expect(page.getByText('This folder is empty')).toBeVisible();
  await page.route('**/a/tree/stat/**/Survey', async (route) => {
    await replaceFolder(admin, folder);
    await route.continue();
  });
  await dropFiles(page, [dropped]);
  await expect(page.getByText('left out: Survey/Empty')).toBeVisible();
  expect((await admin.send('GET', `/a/tree/stat/${folder}/Survey`)).status).toBe(404);
});

test('a missing script reloads the page once, but not during an upload @long', async ({
  page,
  admin,
}) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { 'a.pdf': '' })}`);
  await page.route('**/_/a/Pdf-*.js', (route) => route.fulfill({ status: 404 }));
  const { held } = await uploadFirstPart(page, onDisk('big', randomBytes(TWO_PARTS)));
  await choose(page, 'a.pdf', 'Preview');
  await expect(page.getByText('A new version is ready.')).toBeVisible();
  await page.keyboard.press('Escape');
  await checkAccessibility(page);
  await held.continue();
  await expect(page.getByText('1 file uploaded')).toBeVisible();

  await page.reload();
  await expect(names(page)).toHaveCount(2);
  await Promise.all([page.waitForEvent('load'), choose(page, 'a.pdf', 'Preview')]);
  await expect(names(page)).toHaveCount(2);
  let loads = 0;
  page.on('load', () => loads++);
  await Promise.all([page.waitForResponse('**/discovery'), choose(page, 'a.pdf', 'Preview')]);
  await expect(page.getByRole('dialog').getByRole('alert')).toBeVisible();
  await page.keyboard.press('Escape');
  await goTo(page, 'Favourites');
  expect(loads).toBe(0);
});

test('long code has colours, and a PNG shows its camera @long', async ({ page, admin }) => {
  const folder = await folderWith(admin);
  const code = `${'let deck = 1;\n'.repeat(60_000)}fn last() {}\n`;
  await admin.put(`${folder}/a.rs`, code);
  await page.goto('/login');
  await admin.put(`${folder}/b.png`, Buffer.concat([await picture(page), exifSegment('BE')]));
  await signIn(page, admin, `/f/${folder}`);
  await choose(page, 'a.rs', 'Preview');
  await expect(page.locator('.hljs-keyword').first()).toHaveText('let');
  await page.locator('.stage').evaluate((stage) => stage.scrollTo(0, stage.scrollHeight));
  await expect(page.locator('.hljs-title')).toHaveText('last');
  expect((await page.locator('article').textContent()) === code).toBe(true);
  await page.keyboard.press('ArrowRight');
  await expect(page.getByRole('list', { name: 'Camera' })).toContainText('Hive One');
});
