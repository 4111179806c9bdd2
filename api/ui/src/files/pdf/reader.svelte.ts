// Drives the viewer of pdf.js. A worker parses the document, and its scripts are never run.

import script from 'pdfjs-dist/build/pdf.worker.min.mjs?url';
import type { PDFViewer } from 'pdfjs-dist/web/pdf_viewer.mjs';
import { workerUrl } from '../../core/worker-url';
import type { Refusal } from '../office/messages';
import { printoutOf } from './printout';
import { RESOURCES } from './resources';
import starter from './worker.js?url&no-inline';

const PAGES_MAX = 5000;

interface Matches {
  current: number;
  total: number;
}

export class PdfReader {
  page = $state(1);
  pages = $state(0);
  scale = $state(1);
  matches = $state.raw<Matches>();
  hasSkipped = $state(false);
  refusal = $state<Refusal>();
  /** The open question for the document's password. */
  lock = $state.raw<{ wasWrong: boolean; unlock: (password: string) => void }>();
  #viewer?: PDFViewer;

  /** Shows a document until `signal` ends. */
  async open(data: ArrayBuffer, container: HTMLDivElement, signal: AbortSignal) {
    const [library, worker] = await Promise.all([import('./library'), this.#startWorker(signal)]);
    // The viewer expects the library in a global variable, so it must be loaded second.
    const { EventBus, LinkTarget, PDFFindController, PDFLinkService, PDFViewer } =
      await import('pdfjs-dist/web/pdf_viewer.mjs');
    signal.throwIfAborted();
    library.GlobalWorkerOptions.workerPort = worker;
    const task = library.getDocument({ data, isEvalSupported: false, ...RESOURCES });
    task.onPassword = (unlock: (password: string) => void, reason: number) =>
      (this.lock = { unlock, wasWrong: reason === library.PasswordResponses.INCORRECT_PASSWORD });
    const pdf = await task.promise.catch(() => undefined);
    this.lock = undefined;
    if (!pdf?.numPages || pdf.numPages > PAGES_MAX) {
      this.refusal = pdf?.numPages ? 'large' : 'damaged';
      return;
    }
    const eventBus = new EventBus();
    const linkService = new PDFLinkService({ eventBus, externalLinkTarget: LinkTarget.BLANK });
    const options = {
      container,
      eventBus,
      linkService,
      findController: new PDFFindController({ eventBus, linkService }),
      annotationMode: library.AnnotationMode.ENABLE,
      annotationEditorMode: library.AnnotationEditorType.DISABLE,
      // The style sheet draws the icons of notes.
      imageResourcesPath: 'data:,',
      removePageBorders: true,
      abortSignal: signal,
    };
    const viewer = (this.#viewer = new PDFViewer(options));
    this.#follow(viewer);
    addEventListener('resize', () => this.#refit(viewer), { signal });
    linkService.setViewer(viewer);
    linkService.setDocument(pdf);
    viewer.setDocument(pdf);
    (viewer.pagesPromise as Promise<void>).catch(() => (this.refusal = 'damaged'));
    signal.addEventListener('abort', () => viewer.setDocument(null!));
  }

  printout(signal: AbortSignal) {
    return printoutOf(this.#viewer!.pdfDocument!, signal);
  }

  goTo(page: number) {
    if (this.#viewer && page)
      this.#viewer.currentPageNumber = Math.min(Math.max(Math.round(page), 1), this.pages);
  }

  zoom(steps: number) {
    this.#viewer?.updateScale({ steps });
  }

  fitWidth() {
    if (this.#viewer) this.#viewer.currentScaleValue = 'page-width';
  }

  /** Starts a search, or with a `step` moves to its next or previous match. */
  find(query: string, step = 0) {
    const type = step ? 'again' : '';
    this.#viewer?.eventBus.dispatch('find', {
      type,
      query,
      highlightAll: true,
      findPrevious: step < 0,
    });
  }

  #startWorker(signal: AbortSignal) {
    signal.throwIfAborted();
    const worker = new Worker(workerUrl(starter), { type: 'module' });
    signal.addEventListener('abort', () => worker.terminate());
    worker.postMessage(script);
    return new Promise<Worker>((resolve, reject) => {
      worker.onerror = () => reject(new TypeError('the PDF worker did not start'));
      worker.onmessage = ({ data }: MessageEvent<{ hasSkipped?: true }>) => {
        if (data.hasSkipped) this.hasSkipped = true;
        resolve(worker);
      };
    });
  }

  /** Fits the pages to the window again, unless the person has zoomed. */
  #refit(viewer: PDFViewer) {
    const rule = viewer.currentScaleValue;
    if (['auto', 'page-width'].includes(rule)) viewer.currentScaleValue = rule;
  }

  #follow(viewer: PDFViewer) {
    const { eventBus } = viewer;
    eventBus.on('pagesinit', () => {
      viewer.currentScaleValue = 'auto';
      this.pages = viewer.pagesCount;
    });
    eventBus.on('pagechanging', () => (this.page = viewer.currentPageNumber));
    eventBus.on('scalechanging', ({ scale }: { scale: number }) => (this.scale = scale));
    eventBus.on('pagerendered', ({ error }: { error: unknown }) => (this.hasSkipped ||= !!error));
    for (const name of ['updatefindmatchescount', 'updatefindcontrolstate'])
      eventBus.on(
        name,
        ({ matchesCount }: { matchesCount: Matches }) => (this.matches = matchesCount),
      );
  }
}
