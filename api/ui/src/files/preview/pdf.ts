// Draws PDF pages with pdf.js. Scripts and forms in a document are never run.

import { getDocument, GlobalWorkerOptions, type PDFDocumentProxy } from 'pdfjs-dist';
import script from 'pdfjs-dist/build/pdf.worker.min.mjs?url';
import { workerUrl } from '../../core/worker-url';

const SIDE_PIXELS_MAX = 4096;

/** Opens a document in a worker of its own, which ends with `signal`. */
export function openPdf(data: ArrayBuffer, signal: AbortSignal) {
  signal.throwIfAborted();
  const worker = new Worker(workerUrl(script), { type: 'module' });
  signal.addEventListener('abort', () => worker.terminate());
  GlobalWorkerOptions.workerPort = worker;
  return getDocument({ data, isEvalSupported: false, useWasm: false }).promise;
}

export async function drawPage(pdf: PDFDocumentProxy, number: number, canvas: HTMLCanvasElement) {
  const page = await pdf.getPage(number);
  const { width, height } = page.getViewport({ scale: 1 });
  const scale = Math.min((canvas.clientWidth * devicePixelRatio) / width, SIDE_PIXELS_MAX / height);
  Object.assign(canvas, { width: width * scale, height: height * scale });
  canvas.style.aspectRatio = `${width} / ${height}`;
  await page.render({ canvas, viewport: page.getViewport({ scale }) }).promise;
  // Screen readers read a canvas's contents.
  const { items } = await page.getTextContent();
  canvas.textContent = items.map((item) => ('str' in item ? item.str : '')).join(' ');
  page.cleanup();
}
