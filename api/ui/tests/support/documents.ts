// The samples in `tests/documents` were written for these tests. LibreOffice 7.4 saved `Budget`,
// `Locked`, `Report` and `Talk`; scripts made the others.
// The password of `Locked.pdf` is "beeswax".
import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { choose, folderWith } from './files';
import { signIn, type Client } from './fixture';

export const sample = (name: string) =>
  readFileSync(new URL(`../documents/${name}`, import.meta.url));
export const samples = (...names: string[]) =>
  Object.fromEntries(names.map((name) => [name, sample(name)]));

/** Opens a new folder with these files, and returns its path. */
export async function openFolder(page: Page, who: Client, files: Record<string, string | Buffer>) {
  const folder = await folderWith(who);
  for (const [name, content] of Object.entries(files)) await who.put(`${folder}/${name}`, content);
  await signIn(page, who, `/f/${folder}`);
  return folder;
}

/** Closes any open preview, and opens that of a file. */
export async function preview(page: Page, name: string) {
  await page.keyboard.press('Escape');
  await choose(page, name, 'Preview');
}

/** Builds a page that is filled by a JPEG 2000 picture, with Japanese in a font that it lacks. */
export const scannedPdf = (picture: Buffer) => `%PDF-1.5
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Count 1/Kids[3 0 R]>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 99 99]/Contents 4 0 R
/Resources<</Font<</F 5 0 R>>/XObject<</P 6 0 R>>>>>> endobj
4 0 obj <</Length 0>> stream
q 99 0 0 99 0 0 cm /P Do Q BT /F 20 Tf 9 9 Td <67714EAC> Tj ET
endstream endobj
5 0 obj <</Type/Font/Subtype/Type0/BaseFont/HeiseiMin-W3/Encoding/UniJIS-UCS2-H
/DescendantFonts[<</Type/Font/Subtype/CIDFontType0/BaseFont/HeiseiMin-W3
/FontDescriptor<</FontName/HeiseiMin-W3/Flags 6>>
/CIDSystemInfo<</Registry(Adobe)/Ordering(Japan1)/Supplement 2>>>>]>> endobj
6 0 obj <</Subtype/Image/Width 16/Height 16/ColorSpace/DeviceRGB/BitsPerComponent 8
/Filter[/ASCIIHexDecode/JPXDecode]/Length ${2 * picture.length + 1}>> stream
${picture.toString('hex')}>
endstream endobj
trailer <</Root 1 0 R>>`;
