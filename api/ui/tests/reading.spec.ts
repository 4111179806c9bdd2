// Previews of office documents, PDF and texts in any encoding.
import JSZip from 'jszip';
import { openFolder, preview, sample, samples, scannedPdf } from './support/documents';
import { button, names } from './support/files';
import { checkAccessibility, expect, test } from './support/fixture';
import { inspect } from './support/inspect';
import { press } from './support/steps';

test('Word and Excel files keep their look, in a sandbox', async ({ page, admin }) => {
  await openFolder(page, admin, samples('Report.docx', 'Budget.xlsx'));
  const [dialog, frame] = [page.getByRole('dialog'), page.frameLocator('iframe')];
  await preview(page, 'Report.docx');
  await expect(frame.getByText('more honey')).toHaveCSS('font-weight', '700');
  await expect(frame.getByRole('cell', { name: 'North meadow' })).toBeVisible();
  await expect(frame.locator('img')).toHaveJSProperty('naturalWidth', 240);
  await expect(page.locator('iframe')).toBeVisible();
  await expect(dialog.getByRole('status')).toHaveCount(0);
  await inspect(page, 'word');
  expect(await frame.locator('body').evaluate(() => origin)).toBe('null');
  await frame.locator('body').dispatchEvent('keydown', { key: 'Escape' });
  await expect(dialog).toBeHidden();

  await preview(page, 'Budget.xlsx');
  await expect(frame.getByRole('row').nth(3).getByRole('cell')).toHaveText([
    'Frames & wax',
    '2027-03-01',
    '1,234.50 €',
    '2.5%',
  ]);
  await expect(frame.getByText('Budget for')).toHaveAttribute('colspan', '4');
  await expect(frame.getByText('Amount')).toHaveCSS('background-color', 'rgb(255, 230, 153)');
  await expect(dialog.getByRole('status')).toContainText('Some charts');
  await checkAccessibility(page);
  await inspect(page, 'sheet');
  await page.getByRole('tab', { name: 'Notes' }).click();
  await expect(frame.getByText('Ask for a discount')).toBeVisible();
  await page.goBack();
  await expect(dialog).toBeHidden();
  await expect(names(page)).toHaveCount(2);
});

test('a PDF has pages, zoom, find and text to select', async ({ page, admin }) => {
  await openFolder(page, admin, samples('Report.pdf'));
  await preview(page, 'Report.pdf');
  const [title, number] = [page.getByText('Harvest report'), page.getByRole('spinbutton')];
  await title.dblclick({ position: { x: 9, y: 9 } });
  expect(await page.evaluate(() => getSelection()!.toString())).toBe('Harvest');
  await page.setViewportSize({ width: 390, height: 800 });
  await expect(title).toBeInViewport({ ratio: 0.99 });
  await page.setViewportSize({ width: 1280, height: 800 });
  await expect(page.getByText('125%')).toBeVisible();
  await expect(title).toBeVisible();
  const { width } = (await title.boundingBox())!;
  await press(page, 'Zoom in');
  await expect.poll(async () => (await title.boundingBox())?.width ?? 0).toBeGreaterThan(width);
  await page.keyboard.press('Control+f');
  await page.keyboard.type('HONEY');
  await expect(page.getByRole('dialog').getByRole('status')).toHaveText('1 of 2');
  await checkAccessibility(page);
  await press(page, 'Next match');
  await expect(number).toHaveValue('2');
  await number.fill('1');
  await number.press('Enter');
  await expect(title).toBeInViewport();
});

test('a PDF gets its password and decoders, or says what it lacks @long', async ({
  page,
  admin,
}) => {
  await openFolder(page, admin, {
    ...samples('Locked.pdf'),
    'Scan.pdf': scannedPdf(sample('red.jp2')),
    'Torn.pdf': scannedPdf(sample('red.jp2').subarray(0, 130)),
  });
  await preview(page, 'Locked.pdf');
  await page.getByLabel('Password of').fill('wrong');
  await press(page, 'Open');
  await expect(page.getByRole('alert')).toContainText("isn't the right password");
  await checkAccessibility(page);
  await page.getByLabel('Password of').fill('beeswax');
  await press(page, 'Open');
  await expect(page.getByText('Keeping bees')).toBeVisible();
  await preview(page, 'Scan.pdf');
  await expect(page.locator('.textLayer')).toHaveText('東京');
  const corner = (canvas: HTMLCanvasElement) => [
    ...canvas.getContext('2d')!.getImageData(5, 5, 1, 1).data,
  ];
  await expect.poll(() => page.locator('.page canvas').evaluate(corner)).toEqual([255, 0, 0, 255]);
  await expect(page.getByText("couldn't be drawn")).toBeHidden();
  await preview(page, 'Torn.pdf');
  await expect(page.getByText("couldn't be drawn")).toBeVisible();
});

test('slides and OpenDocument files show their text, and say so @long', async ({ page, admin }) => {
  const slides = /Keeping bees.*A year at the hive.*Winter/;
  const texts = {
    'Talk.pptx': slides,
    'Talk.odp': slides,
    'Report.odt': /Grüße aus Köln.*42 kg/,
    'Budget.ods': /Jars.*48,151.00/,
  };
  await openFolder(page, admin, samples(...Object.keys(texts)));
  for (const [name, text] of Object.entries(texts)) {
    await preview(page, name);
    await expect(page.frameLocator('iframe').locator('main')).toContainText(text);
    await expect(page.getByText('This is only the text')).toBeVisible();
    await checkAccessibility(page);
  }
});

test('a damaged or huge document gets a message and a download @long', async ({ page, admin }) => {
  const huge = await JSZip.loadAsync(sample('Budget.xlsx'));
  huge.file('xl/worksheets/sheet1.xml', Buffer.alloc(40 << 20, '<row/>'));
  const files = {
    'damaged.docx': sample('Report.docx').subarray(0, 3000),
    'damaged.pdf': 'not a PDF',
    'damaged.odt': '',
    'too large.xlsx': await huge.generateAsync({ type: 'nodebuffer', compression: 'DEFLATE' }),
  };
  await openFolder(page, admin, files);
  for (const name of Object.keys(files)) {
    await preview(page, name);
    await expect(page.getByText(`This document is ${name.split('.')[0]}`)).toBeVisible();
    const [saved] = await Promise.all([
      page.waitForEvent('download'),
      press(page, 'Download the file'),
    ]);
    expect(saved.suggestedFilename()).toBe(name);
  }
  await checkAccessibility(page);
});

test('texts are decoded, and only a shown one is audited @long', async ({ page, admin }) => {
  const folder = await openFolder(page, admin, {
    'a.dat': Buffer.alloc(99),
    'b.txt': Buffer.from('\ufeffAngebot für Müller', 'utf16le'),
    'c.csv': Buffer.from(`Name;Ort;Preis\r\n${'Jürgen;Köln;1,50\r\n'.repeat(1500)}Ende`, 'latin1'),
    'd.md': '![near](Pictures/a%20b.svg) ![lost](gone.png)',
  });
  await admin.mkdir(`${folder}/Pictures`);
  await admin.put(
    `${folder}/Pictures/a b.svg`,
    Buffer.from('<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>'),
  );
  await preview(page, 'a.dat');
  await expect(button(page, 'Download the file')).toBeVisible();
  await preview(page, 'b.txt');
  await expect(page.locator('pre')).toHaveText('Angebot für Müller');
  const downloads = async () =>
    JSON.stringify(await admin.call('POST', '/a/log/audit', { Query: '+Action:download' }));
  await expect.poll(downloads).toContain(`${folder}/b.txt`);
  expect(await downloads()).not.toContain(`${folder}/a.dat`);
  await preview(page, 'c.csv');
  const rows = page.frameLocator('iframe').locator('tbody tr');
  await expect(rows.nth(1).locator('td')).toHaveText(['Jürgen', 'Köln', '1,50']);
  await checkAccessibility(page);
  await rows.last().scrollIntoViewIfNeeded();
  await expect(rows.last()).toContainText('Ende');
  await page.getByLabel('Wrong letters').selectOption('windows-1251');
  await expect(rows.nth(1)).toContainText('Jьrgen');
  await preview(page, 'd.md');
  await expect(page.getByAltText('near')).toHaveJSProperty('naturalWidth', 7);
  await expect(page.getByText('Picture not shown: lost')).toBeVisible();
});

test('neither a stray quote nor a white font hides cells @long', async ({ page, admin }) => {
  const book = await JSZip.loadAsync(sample('Budget.xlsx'));
  const styles = await book.file('xl/styles.xml')!.async('string');
  book.file('xl/styles.xml', styles.replaceAll('<font>', '<font><color rgb="FFFFFFFF"/>'));
  await openFolder(page, admin, {
    'White.xlsx': await book.generateAsync({ type: 'nodebuffer' }),
    'Typed.csv': '"Big" Joe,5" nail\nrb, "Roth, ""B"""\n"two\nlines",\n"open,end',
  });
  const frame = page.frameLocator('iframe');
  await preview(page, 'Typed.csv');
  const cells = ['"Big" Joe', '5" nail', 'rb', 'Roth, "B"', 'two lines', '', '"open', 'end'];
  await expect(frame.locator('tbody td')).toHaveText(cells);
  await preview(page, 'White.xlsx');
  await expect(frame.getByText('Frames & wax')).toHaveCSS('color', 'rgb(0, 0, 0)');
  await expect(frame.getByText('Amount')).toHaveCSS('color', 'rgb(255, 255, 255)');
});
