// The visitors of a link read files with the members' readers.
import type { Page } from '@playwright/test';
import JSZip from 'jszip';
import { sample, samples } from './support/documents';
import { button, folderWith } from './support/files';
import { expect, signIn, test, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { createLink } from './support/shares';
import { fill, press } from './support/steps';

const DRAWING = `<svg xmlns="http://www.w3.org/2000/svg" width="240" height="90">
<circle cx="120" cy="45" r="40" fill="teal"/></svg>`;

const readerOf = (page: Page) => page.frameLocator('iframe');
const documentOf = (page: Page) => readerOf(page).frameLocator('iframe');

async function stored(owner: Client, files: Record<string, string | Buffer>) {
  const folder = await folderWith(owner);
  for (const [name, content] of Object.entries(files))
    await owner.put(`${folder}/${name}`, content);
  return folder;
}

const linkWith = (owner: Client, Path: string, fields: object, CreatePassword = '') =>
  owner.call('PUT', '/a/share/link', {
    ShareLink: { RootNodes: [{ Path }], Permissions: ['Download'], ...fields },
    CreatePassword,
  }) as ReturnType<typeof createLink>;

test('a link for viewing shows documents, and offers no download', async ({ page, admin }) => {
  const files = { ...samples('Budget.xlsx', 'Report.pdf'), 'Torn #1.docx': 'torn' };
  const viewing = { Permissions: ['Preview'], ShowsDocuments: true };
  await page.goto((await linkWith(admin, await stored(admin, files), viewing)).LinkUrl);
  await page.getByRole('link', { name: 'Budget.xlsx' }).click();
  await expect(documentOf(page).getByText('Frames & wax')).toBeVisible();
  await expect(readerOf(page).getByRole('status')).not.toContainText('Download');
  await inspect(page, 'sheet');
  await page.getByRole('link', { name: 'Next' }).click();
  await expect(readerOf(page).getByText('Harvest report')).toBeVisible();
  await page.keyboard.press('ArrowRight');
  await expect(readerOf(page).getByText('This document is damaged')).toBeVisible();
  await expect(readerOf(page).getByRole('button')).toHaveCount(0);
  await inspect(page, 'damaged');
  await page.goBack();
  await expect(readerOf(page).getByText('Harvest report')).toBeVisible();
  await inspect(page, 'pdf');
});

test('reading takes the password, a click, and one download', async ({ page, admin, request }) => {
  const file = `${await stored(admin, samples('Report.docx'))}/Report.docx`;
  const { LinkUrl } = await linkWith(admin, file, { MaxDownloads: 1 }, 'open sesame');
  await page.goto(LinkUrl);
  await fill(page, { Password: 'open sesame' });
  await press(page, 'Open');
  await expect(readerOf(page).getByText('counts as one download')).toBeVisible();
  await inspect(page, 'limited');
  expect((await request.get(LinkUrl)).status()).toBe(401);
  await button(readerOf(page), 'Open').click();
  await expect(documentOf(page).getByText('more honey')).toBeVisible();
  await inspect(page, 'word');
  expect((await request.get(LinkUrl)).status()).toBe(404);
  await page.reload();
  const saved = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Download' }).click();
  expect((await saved).suggestedFilename()).toBe('Report.docx');
});

test('a link in Markdown leads to its file, whose reader may be slow', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'In/a.md': '[other](../B%20c.docx)', 'B c.docx': 'x' });
  const { LinkUrl } = await createLink(admin, folder, ['Download']);
  await page.goto(`${LinkUrl}/browse/In/a.md`);
  const address = await readerOf(page).getByRole('link', { name: 'other' }).getAttribute('href');
  expect(address).toBe(`${LinkUrl}/browse/B%20c.docx`);
  await page.route('**/_/visitor', () => {});
  await page.goto(address!, { waitUntil: 'commit' });
  await expect(page.getByText('Loading the preview…')).toBeVisible();
});

test('every other kind is shown, or offered for download @long', async ({ page, admin }) => {
  const folder = await stored(admin, {
    ...samples('Talk.pptx', 'Comb.tiff', 'Comb.mp4'),
    'Comb.de.srt': '1\n00:00:00,000 --> 00:00:09,000\nWabe\n',
    'notes.md': '# Hives\n\n![A hive](hive.svg)',
    'hive.svg': Buffer.from(DRAWING),
    'towns.csv': Buffer.from('Ort;Gruß\nKöln;Grüße aus Köln\n', 'latin1'),
    'all.zip': await new JSZip().file('inside.txt', '').generateAsync({ type: 'nodebuffer' }),
    'huge.docx': Buffer.alloc((50 << 20) + 1),
    'torn.pdf': sample('Report.pdf').subarray(0, 99),
    'torn.jpg': 'torn',
    'torn.tiff': 'torn',
    'torn.zip': 'torn',
  });
  const { LinkUrl } = await createLink(admin, folder, ['Download']);
  for (const [name, shown] of Object.entries({
    'Talk.pptx': documentOf(page).getByText('Keeping bees'),
    'Comb.tiff': readerOf(page).getByAltText('Comb.tiff'),
    'Comb.mp4': readerOf(page).locator('video:has(track[srclang=de])'),
    'notes.md': readerOf(page).getByAltText('A hive'),
    'hive.svg': button(readerOf(page), 'Rotate'),
    'towns.csv': documentOf(page).getByText('Grüße aus Köln'),
    'all.zip': readerOf(page).getByText('inside.txt'),
  })) {
    await page.goto(`${LinkUrl}/browse/${name}`);
    await expect(shown).toBeVisible();
  }
  for (const name of ['huge.docx', 'torn.pdf', 'torn.jpg', 'torn.tiff', 'torn.zip']) {
    await page.goto(`${LinkUrl}/browse/${name}`);
    const saved = page.waitForEvent('download');
    await button(readerOf(page), 'Download the file').click();
    expect((await saved).suggestedFilename()).toBe(name);
    await (await saved).cancel();
  }
  await page.route('**/_/visitor', (route) => route.fulfill({ status: 404, body: 'missing' }));
  await page.goto(`${LinkUrl}/browse/notes.md`);
  await expect(page.getByText('View in the browser')).toBeVisible();
});

test('an older link shows documents once its owner agrees @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const file = `${await stored(ana, samples('Report.docx'))}/Report.docx`;
  const { LinkUrl } = await linkWith(ana, file, {
    Permissions: ['Preview'],
    ShowsDocuments: false,
  });
  await page.goto(LinkUrl);
  await expect(page.getByText('This link doesn’t show this kind of file')).toBeVisible();
  await signIn(page, ana, '/links');
  await page.getByRole('main').getByRole('button', { name: 'Report.docx' }).first().click();
  await page.getByLabel('Show office documents too').check();
  await inspect(page, 'choice');
  await press(page, 'Save link');
  await press(page, 'Done');
  await page.goto(LinkUrl);
  await expect(documentOf(page).getByText('more honey')).toBeVisible();
});
