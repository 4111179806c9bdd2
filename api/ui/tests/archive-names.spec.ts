// The names in archives, in any encoding. Only the last test needs a browser.
import { test as withoutCluster } from '@playwright/test';
import JSZip from 'jszip';
import { decodeNames, NAME_ENCODINGS, notUnicode } from '../src/files/preview/archive-names';
import { readTable } from '../src/upload/extract/table';
import { openFolder, preview } from './support/documents';
import { expect, test } from './support/fixture';
import { inspect } from './support/inspect';

/** Each sample has an encoding, names with commas between them, and their bytes. */
const SAMPLES = [
  ['IBM850', 'Übersicht März.txt', '9a6265727369636874204d84727a2e747874'],
  ['IBM850', 'Äpfel.txt', '8e7066656c2e747874'],
  ['IBM850', 'Résumé été.doc,Søknad.pdf', '528273756d82208274822e646f632c539b6b6e61642e706466'],
  ['IBM852', 'Zażółć gęślą.txt', '5a61bea288862067a9986ca52e747874'],
  ['IBM852', 'Příloha č. 1.pdf', '50fda16c6f6861209f2e20312e706466'],
  ['IBM866', 'Отчёт за март.txt', '8ee2e7f1e220a7a020aca0e0e22e747874'],
  ['IBM737', 'Προσφορά Μαρτίου.txt', '8fa8a6a9ada6a8e1208b98a8abe5a6ac2e747874'],
  ['windows-1252', 'Übersicht März.txt', 'dc6265727369636874204de4727a2e747874'],
  ['Shift_JIS', '見積書.xls', '8ca990cf8f912e786c73'],
  ['Shift_JIS', '資料/ソフト一覧表.txt', '8e9197bf2f835c8374836788ea9797955c2e747874'],
  ['GBK', '会议记录.doc,说明.txt', 'bbe1d2e9bcc7c2bc2e646f632ccbb5c3f72e747874'],
  ['Big5', '會議記錄.doc,說明.txt', 'b77cc4b3b04fbffd2e646f632cbba1a9fa2e747874'],
  ['EUC-KR', '회의록.hwp', 'c8b8c0c7b7cf2e687770'],
  ['IBM720', 'تقرير المبيعات.doc', 'a2e7a9efa9209fe9eaa0efe39fa22e646f63'],
  ['IBM862', 'דוח שנתי.doc', '8385872099909a892e646f63'],
  ['IBM857', 'Sözleşme değişikliği.doc', '53947a6c659f6d65206465a7699f696b6c69a7692e646f63'],
  ['windows-874', 'รายงานการประชุม.doc', 'c3d2c2a7d2b9a1d2c3bbc3d0aad8c12e646f63'],
];

const latin1 = (text: string) => Buffer.from(text, 'latin1');
const MARCH_IN_850 = '\x9abersicht M\x84rz.txt';

/** Builds an archive whose member has these bytes as its name, and no UTF-8 flag. */
function zipWith(stored: string, unicodeName = 'plain') {
  // JSZip adds the Unicode path field if the name is not ASCII.
  const encodeFileName = (name: string) => (name ? stored : '');
  return new JSZip().file(unicodeName, 'x').generateAsync({ type: 'nodebuffer', encodeFileName });
}

async function namesIn(zip: Buffer) {
  const read = (from: number, length: number) =>
    Promise.resolve(new Uint8Array(zip.subarray(from, from + length)).buffer);
  return (await readTable(read, zip.length)).map(({ name }) => name);
}

withoutCluster('names in a code page need a choice, and are then read in it', () => {
  for (const [encoding, text, hex] of SAMPLES) {
    const stored = Buffer.from(hex, 'hex').toString('latin1').split(',').map(latin1);
    expect.soft(notUnicode(stored), encoding).not.toEqual([]);
    expect.soft(NAME_ENCODINGS).toContain(encoding);
    expect.soft(decodeNames(stored, encoding)).toEqual(text.split(','));
  }
});

withoutCluster('names in Unicode need no choice', async () => {
  const stored = ['東京', Buffer.from('Köln'), Buffer.from('Москва')];
  expect(decodeNames(stored)).toEqual(['東京', 'Köln', 'Москва']);
  expect(notUnicode(stored)).toEqual([]);

  const zip = await zipWith('__.txt', '東京.txt');
  expect(await namesIn(zip)).toEqual(['東京.txt']);
  // The field is stale once its checksum is not that of the name.
  zip.write('ab', zip.lastIndexOf('__.txt'));
  expect(decodeNames(await namesIn(zip))).toEqual(['ab.txt']);
});

test('a zip from Windows asks for the encoding of its names @long', async ({ page, admin }) => {
  await openFolder(page, admin, { 'a.zip': await zipWith(MARCH_IN_850) });
  await preview(page, 'a.zip');
  await page
    .getByLabel('Encoding of the names')
    .selectOption({ label: 'IBM850: Übersicht März.txt' });
  await expect(page.getByRole('cell').first()).toHaveText('Übersicht März.txt');
  await inspect(page, 'zip');
  await page.getByLabel('Encoding of the names').selectOption('IBM866');
  await expect(page.getByRole('cell').first()).toHaveText('Ъbersicht MДrz.txt');
});
