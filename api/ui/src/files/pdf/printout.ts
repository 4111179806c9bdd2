// Draws every page of a PDF as a picture for the printer.

import type { PDFDocumentProxy, PDFPageProxy } from 'pdfjs-dist';
import { PRINTED_PAGES_MAX, sheetOf, tooLargeToPrint } from '../preview/printing.svelte';

const PIXELS_PER_POINT = 200 / 72;
const PAGE_PIXELS_MAX = 8 << 20;

const isOblong = (page: PDFPageProxy) => {
  const { width, height } = page.getViewport({ scale: 1 });
  return width > height;
};

/** The pictures last until `signal` ends. The first page decides how the paper lies. */
export async function printoutOf(pdf: PDFDocumentProxy, signal: AbortSignal) {
  if (pdf.numPages > PRINTED_PAGES_MAX) throw tooLargeToPrint();
  const isPaperOblong = isOblong(await pdf.getPage(1));
  const pages = document.createElement('div');
  pages.className = isPaperOblong ? 'oblong' : 'upright';
  for (let number = 1; number <= pdf.numPages; number++) {
    const page = await pdf.getPage(number);
    const rotation = (page.rotate + (isOblong(page) === isPaperOblong ? 0 : 270)) % 360;
    pages.append(await pictureOf(page, rotation, signal));
  }
  return pages;
}

async function pictureOf(page: PDFPageProxy, rotation: number, signal: AbortSignal) {
  const { width, height } = page.getViewport({ scale: 1, rotation });
  const scale = Math.min(PIXELS_PER_POINT, Math.sqrt(PAGE_PIXELS_MAX / (width * height)));
  const canvas = document.createElement('canvas');
  canvas.width = Math.ceil(width * scale);
  canvas.height = Math.ceil(height * scale);
  const viewport = page.getViewport({ scale, rotation });
  await page.render({ canvas, viewport, intent: 'print' }).promise;
  const blob = await new Promise<Blob | null>((resolve) => canvas.toBlob(resolve));
  // This frees the pixels at once.
  canvas.width = 0;
  signal.throwIfAborted();
  if (!blob) throw tooLargeToPrint();
  const picture = sheetOf(URL.createObjectURL(blob));
  signal.addEventListener('abort', () => URL.revokeObjectURL(picture.src));
  picture.style.width = `${width}pt`;
  await new Promise((resolve) => (picture.onload = picture.onerror = resolve));
  return picture;
}
