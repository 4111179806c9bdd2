// One property over all sample documents: search finds each paragraph and cell of their previews.
import { readdirSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { openFolder, preview, sample, samples } from './support/documents';
import { expect, test } from './support/fixture';

const PHRASE_WORDS = 8;
/** Zero in engineering notation, which the index has as `0.0E+0`. */
const KNOWN_MISS = '000 0E 0';
const NAMES = readdirSync(new URL('documents', import.meta.url)).filter(
  (name) => /\.(docx|xlsx|pptx|od[tsp]|pdf)$/.test(name) && name !== 'Locked.pdf',
);

type FormField = { fieldValue?: string; hidden?: boolean; password?: boolean };
type Found = { Incomplete: boolean; Results: { Path: string }[] };

async function officeTexts(page: Page) {
  await expect(page.locator('iframe')).toBeVisible();
  const frame = page.frameLocator('iframe');
  // The marks of footnotes are the reader's own, and split a paragraph.
  const read = async () => {
    await frame.locator('sup').evaluateAll((marks) => marks.forEach((it) => it.replaceWith('¶')));
    const blocks = await frame.locator(':is(p, h2, td):not(:has(p, del)), del').allInnerTexts();
    return blocks.flatMap((block) => block.split('¶'));
  };
  const texts = await read();
  for (const tab of await page.getByRole('dialog').getByRole('tab').all()) {
    const name = await tab.innerText();
    await tab.click();
    await expect(frame.getByRole('table', { name })).toBeVisible();
    texts.push(name, ...(await read()));
  }
  return texts;
}

async function pdfTexts(page: Page, name: string) {
  await expect(page.locator('.textLayer').first()).toContainText(/\w/);
  const texts = [];
  for (const sheet of await page.locator('.page[data-page-number]').all()) {
    await sheet.scrollIntoViewIfNeeded();
    await expect(sheet.locator('.endOfContent')).toBeAttached();
    texts.push(...(await sheet.locator('.textLayer [role=presentation]').allTextContents()));
  }
  // The fields of a form are only painted, so the preview's library is asked for their values.
  const { getDocument } = await import('pdfjs-dist/legacy/build/pdf.mjs');
  const loading = getDocument({ data: new Uint8Array(sample(name)), verbosity: 0 });
  const first = await (await loading.promise).getPage(1);
  for (const field of (await first.getAnnotations()) as FormField[])
    if (field.fieldValue && !field.hidden && !field.password) texts.push(field.fieldValue);
  await loading.destroy();
  return texts;
}

function phrasesOf(text: string) {
  const words = text.match(/[\p{L}\p{N}]+/gu) ?? [];
  const phrases = [];
  while (words.length) phrases.push(words.splice(0, PHRASE_WORDS).join(' '));
  return phrases;
}

test('search finds what previews show @long', async ({ page, admin }) => {
  test.slow();
  const folder = await openFolder(page, admin, samples(...NAMES));
  const search = (Content: string) =>
    admin.call('POST', '/a/search/nodes', {
      Query: { Content, PathPrefix: [folder] },
    }) as Promise<Found>;
  await expect.poll(async () => (await search('honey')).Incomplete).toBe(false);
  for (const name of NAMES) {
    await preview(page, name);
    const texts = name.endsWith('.pdf') ? await pdfTexts(page, name) : await officeTexts(page);
    const phrases = new Set(texts.flatMap(phrasesOf));
    expect(phrases.size, name).toBeGreaterThan(1);
    phrases.delete(KNOWN_MISS);
    const missed = [];
    for (const phrase of phrases) {
      const found = (await search(`"${phrase}"`)).Results;
      if (!found.some(({ Path }) => Path === `${folder}/${name}`)) missed.push(phrase);
    }
    expect.soft(missed, name).toEqual([]);
  }
});

test('a cell is shown without its phonetic guide', async ({ page, admin }) => {
  await openFolder(page, admin, samples('Formats.xlsx'));
  await preview(page, 'Formats.xlsx');
  await expect(page.frameLocator('iframe').getByText('東京')).toHaveText('東京');
});
