// Every reader prints its whole document, and nothing of the page.
import { writeFileSync } from 'node:fs';
import type { Frame, Page } from '@playwright/test';
import { getDocument } from 'pdfjs-dist/legacy/build/pdf.mjs';
import JSZip from 'jszip';
import { openFolder, preview, samples } from './support/documents';
import { button } from './support/files';
import { expect, test } from './support/fixture';
import { inspect } from './support/inspect';
import { createLink } from './support/shares';

/** Builds a PDF with one page for each size. */
function pdfOf(...sizes: string[]) {
  const pages = sizes.map(
    (size, index) =>
      `${index + 4} 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 ${size}]/Contents 3 0 R>> endobj`,
  );
  return `%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Count ${sizes.length}/Kids[${sizes.map((_, index) => `${index + 4} 0 R`).join(' ')}]>> endobj
3 0 obj <</Length 0>> stream
20 20 500 500 re S
endstream endobj
${pages.join('\n')}
trailer <</Root 1 0 R>>`;
}

/** Does something, and waits until the page has opened the browser's dialog for printing. */
async function printBy(scope: Page | Frame, action: () => Promise<void>) {
  await scope.evaluate(() => {
    delete document.body.dataset.printed;
    window.print = () => (document.body.dataset.printed = 'yes');
  });
  await action();
  await expect(scope.locator('body')).toHaveAttribute('data-printed');
}

/** Prints as the browser's own menu does, and returns the text of each sheet. */
async function sheetsOf(page: Page, name: string) {
  const printed = await page.pdf({ format: 'A4' });
  writeFileSync(test.info().outputPath(`${name}.pdf`), printed);
  const pdf = await getDocument({ data: new Uint8Array(printed), verbosity: 0 }).promise;
  const texts = [];
  for (let number = 1; number <= pdf.numPages; number++) {
    const { items } = await (await pdf.getPage(number)).getTextContent();
    texts.push(items.map((item) => ('str' in item ? item.str : '')).join(''));
  }
  return texts;
}

async function printed(page: Page, name: string) {
  await preview(page, name);
  await printBy(page, () => button(page, 'Print').click());
  return sheetsOf(page, name);
}

test('a PDF prints one sheet for each page @long', async ({ page, admin }) => {
  await openFolder(page, admin, { 'a.pdf': pdfOf('595 842', '842 595', '612 792', '595 842') });
  await preview(page, 'a.pdf');
  await expect(button(page, 'Print')).toBeVisible();
  expect(await sheetsOf(page, 'menu')).toEqual([expect.stringContaining('press “Print”')]);
  await printBy(page, () => page.keyboard.press('Control+p'));
  expect(await sheetsOf(page, 'a')).toEqual(['', '', '', '']);
  await page.keyboard.press('Escape');
  await expect(page.locator('.printout')).toHaveCount(0);
});

test('a scan shows and prints each of its pages @long', async ({ page, admin }) => {
  const folder = await openFolder(page, admin, samples('Scans.tiff'));
  const second = await admin.send('GET', `/a/skep/thumbnail/${folder}/Scans.tiff?page=2`);
  test.skip(second.status === 409, 'SKIPPED: tiff2rgba or Landlock is missing');
  await preview(page, 'Scans.tiff');
  const picture = page.getByAltText('Scans.tiff');
  await expect(picture).toHaveJSProperty('naturalWidth', 64);
  await button(page, 'Next page').click();
  await expect(picture).toHaveJSProperty('naturalWidth', 80);
  await page.keyboard.press('PageDown');
  await expect(picture).toHaveJSProperty('naturalWidth', 32);
  await page.getByLabel('Page', { exact: true }).fill('9');
  await page.keyboard.press('Enter');
  await expect(picture).toHaveJSProperty('naturalWidth', 96);
  await inspect(page, 'scan');
  await printBy(page, () => button(page, 'Print').click());
  expect(await sheetsOf(page, 'scan')).toEqual(['', '', '', '']);
});

test('every other reader prints all of its document @long', async ({ page, admin }) => {
  const numbers = Array.from({ length: 400 }, (_, index) => index + 1);
  const zip = new JSZip();
  for (const number of numbers) zip.file(`member-${number}`, '');
  const wideRow = (row: number) => numbers.slice(0, 12).map((column) => `r${row}c${column}`);
  await page.emulateMedia({ colorScheme: 'dark' });
  await openFolder(page, admin, {
    ...samples('Report.docx', 'Budget.xlsx', 'Talk.pptx'),
    'long.md': numbers.map((number) => `Line ${number}.`).join('\n\n'),
    'wide.csv': numbers.map((row) => wideRow(row).join()).join('\n'),
    'many.zip': await zip.generateAsync({ type: 'nodebuffer' }),
    'dot.svg': Buffer.from(
      '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 4"><circle r="2"/></svg>',
    ),
    'huge.csv': `${','.repeat(200)}x\n`.repeat(1100),
    'slides.pdf': pdfOf('960 540', '960 540'),
  });
  for (const [name, wanted] of Object.entries({
    'Report.docx': /more honey.*North meadow/,
    'Budget.xlsx': /Frames & wax.*Ask for a discount/,
    'Talk.pptx': /Keeping bees.*Winter/,
    'long.md': /^Line 1\..*Line 400\.$/,
    'wide.csv': /r1c1.*r400c1.*r400c12$/,
    'many.zip': /member-1.*member-400/,
  })) {
    const text = (await printed(page, name)).join('');
    expect(text).toMatch(wanted);
    expect(text).not.toContain('Common Files');
  }
  expect(await printed(page, 'dot.svg')).toEqual(['']);
  expect(await printed(page, 'slides.pdf')).toEqual(['', '']);

  await preview(page, 'Report.docx');
  await page.frameLocator('iframe').getByText('more honey').click();
  await printBy(page, () => page.keyboard.press('Control+p'));
  await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
  await preview(page, 'huge.csv');
  await button(page, 'Print').click();
  await expect(page.getByRole('alert')).toContainText('too large to print');
});

test('a visitor can print only where downloading is allowed @long', async ({ page, admin }) => {
  const path = `common-files/${crypto.randomUUID()}.pdf`;
  await admin.put(path, pdfOf('595 842', '595 842'));
  const reader = page.frameLocator('iframe');
  await page.goto((await createLink(admin, path, ['Preview', 'Download'])).LinkUrl);
  await expect(button(reader, 'Print')).toBeVisible();
  await page.screenshot({ path: test.info().outputPath('visitor.png') });
  await printBy(page.frames()[1], () => button(reader, 'Print').click());
  await expect(reader.locator('.printout img')).toHaveCount(2);

  await page.goto((await createLink(admin, path, ['Preview'])).LinkUrl);
  await expect(button(reader, 'Zoom in')).toBeVisible();
  await expect(button(reader, 'Print')).toHaveCount(0);
});
