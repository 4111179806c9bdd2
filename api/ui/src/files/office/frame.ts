// The script of the sandboxed frame. It gets one document from the page and draws it.

import { watchSwipes } from '../preview/swipe';
import { readCsv } from './csv';
import { describe } from './described';
import { drawDocx } from './docx';
import style from './frame.css?raw';
import { drawSheet, type Sheet } from './grid';
import type { FromFrame, OfficeFile, Omission, ToFrame } from './messages';
import { drawOpenDocument, drawPptx } from './outline';
import { Parts, Refused } from './parts';
import { readXlsx } from './xlsx';

const main = document.body.appendChild(document.createElement('main'));
const tell = (message: FromFrame) => parent.postMessage(message, location.origin);
let sheets: Sheet[] = [];

/** Chooses the reader by the content, because files get the wrong extension. */
async function read(file: OfficeFile) {
  if (typeof file.content === 'string') {
    const omissions = new Set<Omission>();
    sheets = [readCsv(file.content, file, omissions)];
    return omissions;
  }
  const parts = await Parts.open(file.content);
  const part = await parts.main();
  if (part?.root.localName === 'document') await drawDocx(file.content, parts, part, main);
  else if (part?.root.localName === 'workbook') sheets = await readXlsx(parts, part, file.locale);
  else {
    parts.omissions.add('layout');
    if (part?.root.localName === 'presentation') await drawPptx(parts, part, main);
    else sheets = await drawOpenDocument(parts, main);
  }
  return parts.omissions;
}

async function show(file: OfficeFile) {
  [document.title, document.documentElement.lang] = [file.name, file.locale];
  try {
    const omissions = [...(await read(file))];
    if (sheets.length) drawSheet(sheets[0], main);
    tell({ kind: 'shown', sheets: sheets.map(({ name }) => name), omissions });
  } catch (error) {
    tell({ kind: 'refused', refusal: error instanceof Refused ? error.refusal : 'damaged' });
  }
}

document.head.append(Object.assign(document.createElement('style'), { textContent: style }));
addEventListener('keydown', (event) => {
  if (event.key === 'Escape') tell({ kind: 'escape' });
  if (event.key !== 'p' || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  tell({ kind: 'print' });
});
watchSwipes(document.documentElement, (key) => tell({ kind: 'swipe', key }));
addEventListener('message', ({ source, data }: MessageEvent<ToFrame>) => {
  if (source !== parent || typeof data !== 'object') return;
  if ('file' in data) return void show(data.file);
  if ('printout' in data) return data.printout.postMessage(describe(main, sheets));
  drawSheet(sheets[data.sheet], main);
  scrollTo(0, 0);
});
// Following a link within the document would add to the page's history.
addEventListener('click', (event) => {
  const link = (event.target as Element).closest('a[href^="#"]');
  if (!link) return;
  event.preventDefault();
  document.getElementById(link.getAttribute('href')!.slice(1))?.scrollIntoView();
});
