// The uploads of this page. There may be very many, so they are not reactive one by one: the tray
// reads a snapshot that is taken a few times per second.

import { changed } from '../files/changes';
import type { Item } from '../files/item';
import type { Choice } from '../files/dialogs/ClashDialog.svelte';
import { freePath } from '../files/operations';
import type { Destination } from './destination';
import type { Source } from './sources';
import { Declined, Transfer, type StreamedFile } from './transfer';

const RUNNING_MAX = 3;
const DRAW_MS = 250;

export interface Upload {
  transfer: Transfer;
  /** The path of the file or folder that was dropped. Its uploads share a line in the tray. */
  group: string;
  state: 'queued' | 'running' | 'conflict' | 'failed' | 'done' | 'cancelled';
  existing?: Item;
  needsFreeName?: boolean;
  isPaused?: boolean;
  onDone?: (path: string) => void;
  error?: unknown;
}

type UploadOptions = Pick<Upload, 'needsFreeName' | 'onDone'> & {
  source?: Source;
  replaces?: string;
};

class UploadQueue {
  snapshot = $state.raw<Upload[]>([]);
  isPaused = $state(false);
  #all: Upload[] = [];
  #running = new Map<Upload, AbortController>();
  #timer: number | undefined;

  add(
    file: File | StreamedFile,
    destination: Destination,
    below: string,
    { source, replaces = '', ...options }: UploadOptions = {},
  ) {
    const { folder } = destination;
    const transfer = new Transfer(file, `${folder}/${below}`, destination, source);
    transfer.replaces = replaces;
    this.#all.push({
      transfer,
      group: `${folder}/${below.split('/')[0]}`,
      state: 'queued',
      ...options,
    });
    this.#advance();
  }

  togglePause() {
    this.isPaused = !this.isPaused;
    this.#running.forEach((stopping) => stopping.abort());
    this.#advance();
  }

  setPaused(some: Upload[], isPaused: boolean) {
    for (const upload of some) {
      upload.isPaused = isPaused;
      if (isPaused) this.#running.get(upload)?.abort();
    }
    this.#advance();
  }

  retry(some: Upload[]) {
    for (const upload of some) upload.state = 'queued';
    this.#advance();
  }

  cancel(some: Upload[]) {
    for (const upload of some) {
      this.#running.get(upload)?.abort();
      if (upload.state !== 'done') upload.transfer.discardParts();
      upload.state = 'cancelled';
    }
    this.#advance();
  }

  resolve(upload: Upload, choice: Choice) {
    if (choice === 'skip') return this.cancel([upload]);
    upload.needsFreeName = choice === 'both';
    upload.transfer.replaces = choice === 'version' ? upload.existing!.etag : '';
    this.retry([upload]);
  }

  #advance() {
    while (!this.isPaused && this.#running.size < RUNNING_MAX) {
      const busy = [...this.#running.keys()].map(({ transfer }) => transfer.path);
      const next = this.#all.find(
        ({ state, isPaused, transfer }) =>
          state === 'queued' && !isPaused && !busy.includes(transfer.path),
      );
      if (!next) break;
      void this.#run(next);
    }
    this.#timer ??= window.setTimeout(() => this.#draw());
  }

  #draw() {
    this.#all = this.#all.filter(({ state }) => state !== 'cancelled');
    this.snapshot = [...this.#all];
    if (!this.#all.some(({ state }) => state === 'queued' || state === 'running'))
      this.isPaused = false;
    this.#timer = this.#running.size ? window.setTimeout(() => this.#draw(), DRAW_MS) : undefined;
  }

  async #run(upload: Upload) {
    const [{ transfer }, stopping] = [upload, new AbortController()];
    let outcome: Upload['state'];
    this.#running.set(upload, stopping);
    upload.state = 'running';
    try {
      if (upload.needsFreeName) transfer.path = await freePath(transfer.path);
      upload.needsFreeName = false;
      upload.existing = await transfer.run(stopping.signal);
      outcome = upload.existing ? 'conflict' : 'done';
      changed(transfer.path);
      if (!upload.existing) upload.onDone?.(transfer.path);
    } catch (error) {
      if (error instanceof Declined) this.cancel([upload]);
      upload.error = error;
      outcome = stopping.signal.aborted ? 'queued' : 'failed';
    }
    if (upload.state === 'running') upload.state = outcome;
    this.#running.delete(upload);
    this.#advance();
  }
}

export const uploads = new UploadQueue();

export function totalsOf(some: Upload[]) {
  const {
    queued = [],
    running = [],
    conflict = [],
    failed = [],
    done = [],
  } = Object.groupBy(some, ({ state }) => state);
  let [bytes, sentBytes] = [0, 0];
  for (const { transfer, state } of [...queued, ...running, ...done]) {
    bytes += transfer.file.size;
    sentBytes += state === 'done' ? transfer.file.size : transfer.sentBytes;
  }
  const percent = Math.floor((sentBytes / bytes) * 100) || 0;
  return {
    running,
    conflict,
    failed,
    done: done.length,
    active: queued.length + running.length,
    arePaused:
      running.length === 0 && queued.length > 0 && queued.every(({ isPaused }) => isPaused),
    bytes,
    sentBytes,
    percent,
  };
}
