// The editor keeps a file's encoding and line ends, and loses nobody's text.
import type { Page } from '@playwright/test';
import { withEndsOf } from '../src/files/editor/line-ends';
import { openFolder, preview } from './support/documents';
import { choose } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell } from './support/shares';
import { fill, press } from './support/steps';

const editor = (page: Page) => page.getByRole('textbox', { name: 'Your text' });

async function append(page: Page, text: string) {
  await editor(page).press('Control+End');
  await page.keyboard.type(text);
  await expect(page.getByText('Not saved yet')).toBeVisible();
}

async function save(page: Page, button = 'Save') {
  await press(page, button);
  await expect(page.getByText('All changes saved')).toBeVisible();
}

test('unchanged lines keep their ends', () => {
  expect(withEndsOf('a\rb', 'a\nc\n')).toBe('a\rc\r');
  expect(withEndsOf('a\r\nb\nc\r\nd', 'new\nb\nc\nd\ne')).toBe('new\r\nb\nc\r\nd\r\ne');
});

test('a save keeps the encoding, and a conflict keeps both texts', async ({ page, admin }) => {
  const latin = (text: string) => Buffer.from(text, 'latin1');
  const folder = await openFolder(page, admin, { 'a.txt': latin('Angebot für Müller\r\n') });
  await choose(page, 'a.txt', 'Edit');
  await append(page, 'Grüße\n');
  await save(page);
  expect(await admin.get(`${folder}/a.txt`)).toEqual(latin('Angebot für Müller\r\nGrüße\r\n'));

  await append(page, 'mine');
  for (const [theirs, button] of [
    ['first', 'Save'],
    ['second', 'Save as the next version'],
  ]) {
    await admin.put(`${folder}/a.txt`, theirs);
    await press(page, button);
    await expect(page.getByRole('region', { name: 'Their text' })).toContainText(theirs);
  }
  await expect(editor(page)).toContainText('mine');
  await checkAccessibility(page);
  await inspect(page, 'conflict');
  await save(page, 'Save as a copy');
  expect(String(await admin.get(`${folder}/a.txt`))).toBe('second');
  expect(String(await admin.get(`${folder}/a (2).txt`))).toContain('mine');
  await append(page, '東');
  await press(page, 'Save');
  await expect(page.getByRole('alert')).toContainText('lacks the character 東');
  await save(page, 'Save as UTF-8');
  expect(String(await admin.get(`${folder}/a (2).txt`))).toContain('Grüße\r\nmine東');
});

test('the editor offers another encoding, and changes no untouched byte @long', async ({
  page,
  admin,
}) => {
  const mac = Buffer.from('J\x9frgen K\x9ahler', 'latin1');
  const damaged = Buffer.concat([Buffer.from('\ufeffGrüße '), Buffer.of(0xff)]);
  const folder = await openFolder(page, admin, { 'mac.txt': mac, 'damaged.txt': damaged });
  await choose(page, 'mac.txt', 'Edit');
  await expect(page.getByText('The encoding is a guess')).toBeVisible();
  await expect(editor(page)).toBeFocused();
  await page.getByLabel('Wrong letters').selectOption('macintosh');
  await expect(editor(page)).toHaveText('Jürgen Köhler');
  await inspect(page, 'guess');
  await append(page, ' ü');
  await expect(page.getByLabel('Wrong letters')).toBeDisabled();
  await save(page);
  expect(await admin.get(`${folder}/mac.txt`)).toEqual(Buffer.from([...mac, 0x20, 0x9f]));
  await press(page, 'Close');

  await choose(page, 'damaged.txt', 'Edit');
  await expect(page.getByText('can only be saved as a copy')).toBeVisible();
  await inspect(page, 'damaged');
  await append(page, '!');
  await page.keyboard.press('Control+s');
  await expect(page.getByText('All changes saved')).toBeVisible();
  expect(await admin.get(`${folder}/damaged.txt`)).toEqual(damaged);
  expect(String(await admin.get(`${folder}/damaged (2).txt`))).toContain('!');
  await press(page, 'Close');

  await choose(page, 'damaged.txt', 'Edit');
  await page.getByLabel('Wrong letters').selectOption('windows-1252');
  await expect(editor(page)).toContainText('ÿ');
  await append(page, '!');
  await save(page);
  expect(await admin.get(`${folder}/damaged.txt`)).toEqual(Buffer.from([...damaged, 0x21]));
});

test('a new Markdown file survives Escape, another writer and a deletion @long', async ({
  page,
  admin,
}) => {
  const folder = await openFolder(page, admin, { 'Taken.md': Buffer.from('\ufeffä', 'utf16le') });
  await press(page, 'New');
  await page.getByRole('menuitem', { name: 'New Markdown file' }).click();
  await fill(page, { Name: 'Taken' });
  await press(page, 'Create file');
  await expect(page.getByRole('alert')).toContainText('already an item named Taken.md');
  await fill(page, { Name: 'Plan' });
  await press(page, 'Create file');
  await expect(editor(page)).toBeFocused();
  await append(page, '# Spring\n\nBuy **frames**');
  await page.keyboard.press('Escape');
  await press(page, 'Cancel');
  await editor(page).press('Control+f');
  await checkAccessibility(page);
  await admin.put(`${folder}/Plan.md`, 'theirs');
  await page.keyboard.press('Control+s');
  await save(page, 'Save as the next version');
  expect(String(await admin.get(`${folder}/Plan.md`))).toBe('# Spring\n\nBuy **frames**');
  await append(page, '!');
  await admin.send('DELETE', `/dav/${folder}/Plan.md`);
  await press(page, 'Save');
  await expect(page.getByRole('alert')).toContainText('moved, deleted or replaced');
  await save(page, 'Save as a copy');
  await press(page, 'Preview');
  await expect(page.getByRole('heading', { name: 'Spring' })).toBeVisible();

  await preview(page, 'Taken.md');
  await press(page, 'Edit');
  await append(page, 'ö');
  await save(page);
  expect(await admin.get(`${folder}/Taken.md`)).toEqual(Buffer.from('\ufeffäö', 'utf16le'));
});

test('a file that is shared alone is copied to the personal files @long', async ({
  page,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const path = 'personal-files/plan.txt';
  await ana.put(path, 'first');
  await signIn(page, ben, `/f/${(await createCell(ana, [path], ben)).Slug}`);
  await choose(page, 'plan.txt', 'Edit');
  await append(page, ' by Ben');
  await ana.put(path, 'second');
  // Caps Lock sends a capital.
  await page.keyboard.press('Control+S');
  await save(page, 'Save as a copy');
  await expect(page.getByText('The copy is in Personal Files')).toBeVisible();
  expect(String(await ben.get('personal-files/plan (2).txt'))).toBe('first by Ben');
  expect(String(await ana.get(path))).toBe('second');
});
