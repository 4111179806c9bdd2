// Ordinary files look right in any region and theme, however their program has packed them.
import JSZip from 'jszip';
import { openFolder, preview, sample } from './support/documents';
import { row } from './support/files';
import { expect, test } from './support/fixture';
import { inspect } from './support/inspect';
import { press } from './support/steps';

const relation = (type: string, target: string) =>
  `<Relationship Id="${type}" Target="${target}" Type="http://schemas.openxmlformats.org/officeDocument/2006/relationships/${type}"/>`;

/** Builds a workbook outside `xl/`, with 8 January 2027 twice and a number, in standard formats. */
function workbook() {
  const cells = [46395, 46395, 1234.5].map((value, style) => `<c s="${style}"><v>${value}</v></c>`);
  return new JSZip()
    .file(
      '_rels/.rels',
      `<Relationships>${relation('officeDocument', '/Book.xml')}</Relationships>`,
    )
    .file('book.xml', '<workbook xmlns:r="r"><sheet name="A" r:id="worksheet"/></workbook>')
    .file(
      '_rels/book.xml.rels',
      `<Relationships>${relation('worksheet', 'a.xml')}${relation('styles', 's.xml')}</Relationships>`,
    )
    .file('a.xml', `<worksheet><sheetData><row>${cells.join('')}</row></sheetData></worksheet>`)
    .file(
      's.xml',
      `<styleSheet><numFmts><numFmt numFmtId="164" formatCode="[$-F800]dddd"/></numFmts>
      <cellXfs><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="4"/></cellXfs></styleSheet>`,
    )
    .generateAsync({ type: 'nodebuffer' });
}

for (const [locale, size, cells, tag] of [
  ['en-US', '1.5 KB', ['1/8/2027', 'Friday, January 8, 2027', '1,234.50'], ''],
  ['fr-FR', '1,5 KB', ['08/01/2027', 'vendredi 8 janvier 2027', /^1\s234,50$/], ' @long'],
  ['es-MX', '1.5 KB', ['8/1/2027', 'viernes, 8 de enero de 2027', '1,234.50'], ' @long'],
] as const)
  test.describe(() => {
    test.use({ locale });
    test(`dates and numbers follow a browser in ${locale}${tag}`, async ({ page, admin }) => {
      await openFolder(page, admin, { 'a.xlsx': await workbook(), b: 'b'.repeat(1500) });
      await expect(row(page, 'b')).toContainText(size);
      await expect(row(page, 'b')).toContainText(locale === 'en-US' ? /\d\s[AP]M/ : /Today \d/);
      await preview(page, 'a.xlsx');
      await expect(page.frameLocator('iframe').locator('tbody td')).toHaveText([...cells]);
    });
  });

test('documents are read wherever their main part lies @long', async ({ page, admin }) => {
  async function moved(name: string, folder: string) {
    const zip = new JSZip();
    for (const part of (await JSZip.loadAsync(sample(name))).file(/./))
      zip.file(
        part.name.replace(`${folder}/`, 'body/'),
        part.name.endsWith('.rels')
          ? (await part.async('string')).replaceAll(`${folder}/`, 'body/')
          : await part.async('nodebuffer'),
      );
    return zip.generateAsync({ type: 'nodebuffer' });
  }
  await openFolder(page, admin, {
    'a.docx': await moved('Report.docx', 'word'),
    'b.pptx': await moved('Talk.pptx', 'ppt'),
  });
  const frame = page.frameLocator('iframe');
  await preview(page, 'a.docx');
  await expect(frame.getByText('more honey')).toHaveCSS('font-weight', '700');
  await expect(frame.locator('img')).toHaveJSProperty('naturalWidth', 240);
  await preview(page, 'b.pptx');
  await expect(frame.getByText('Keeping bees')).toBeVisible();
});

test('a transparent picture lies on a ground of its own size @long', async ({ page, admin }) => {
  const svg = (size: string) =>
    Buffer.from(
      `<svg xmlns="http://www.w3.org/2000/svg" ${size}><circle cx="50" cy="50" r="40"/></svg>`,
    );
  await page.emulateMedia({ colorScheme: 'dark' });
  await openFolder(page, admin, {
    'small.svg': svg('width="200" height="100"'),
    'large.svg': svg('width="4000" height="2000" viewBox="0 0 200 100"'),
  });
  const picture = page.getByRole('dialog').locator('img');
  await preview(page, 'small.svg');
  await expect(picture).toHaveCSS('background-image', /conic-gradient\(rgb\(230, 230, 228\)/);
  await expect.poll(() => picture.boundingBox()).toMatchObject({ width: 200, height: 100 });
  await preview(page, 'large.svg');
  for (const ratio of [2, 0.5]) {
    await expect(picture).toBeInViewport({ ratio: 0.99 });
    const { width, height } = (await picture.boundingBox())!;
    expect(width / height).toBeCloseTo(ratio);
    await inspect(page, `transparent-${ratio}`);
    await press(page, 'Rotate');
  }
});
