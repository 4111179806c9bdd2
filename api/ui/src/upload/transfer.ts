// Sends one file.
//
// Invariants:
// - Every commit has a precondition, so nothing is replaced unasked and a retry adds no version.
// - Stored parts are skipped only if their digest matches this file.

import { blake3 } from '@noble/hashes/blake3.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, concatBytes } from '@noble/hashes/utils.js';
import {
  ApiError,
  encodePath,
  get,
  hasCode,
  pauseAfter,
  post,
  put,
  type RequestOptions,
} from '../core/api';
import type { Schema } from '../core/schema';
import { noteOf, parentOf, type Item } from '../files/item';
import { ifMissing, stat } from '../files/listing';
import type { Destination } from './destination';
import { keepSource, type Source } from './sources';
import { discard, forget, note, unfinished, uploadUrl } from './unfinished';

type Progress = Schema<'skepUpload'>;

const WHOLE_BYTES_MAX = 1 << 20;
const PART_BYTES = 8 << 20;

/** A file whose bytes are made as they are read, so it is best read from its start to its end. */
export interface StreamedFile extends Pick<File, 'name' | 'size' | 'lastModified'> {
  read(from: number, to: number, signal?: AbortSignal): Promise<Blob>;
  /** Frees its memory until the next read. */
  release(): void;
}

/** The person will not publish the file. */
export class Declined extends Error {}

export class Transfer {
  sentBytes = 0;
  /** The reason why the transfer is waiting to try again. */
  obstacle: unknown;
  /** The ETag of the file that this one may replace. */
  replaces = '';
  #id: string | undefined;
  /** The digest of the file's first parts, by their number. */
  #digests: Uint8Array[] = [new Uint8Array(32)];
  #signal: AbortSignal | undefined;

  constructor(
    readonly file: File | StreamedFile,
    public path: string,
    readonly destination: Destination,
    readonly source?: Source,
  ) {}

  /** Sends the file, and waits out failures. Returns the item that is in its way, if any. */
  async run(signal: AbortSignal): Promise<Item | undefined> {
    this.#signal = signal;
    try {
      return await this.#persist(signal);
    } finally {
      if (!(this.file instanceof File)) this.file.release();
    }
  }

  async #persist(signal: AbortSignal) {
    for (let retry = 0; ; retry++) {
      try {
        return await this.#attempt({ signal, once: true });
      } catch (error) {
        signal.throwIfAborted();
        if (!isPassing(error)) throw error;
        if (!this.obstacle) retry = 0;
        this.obstacle = error;
        await pauseAfter(error, retry, signal);
      }
    }
  }

  discardParts() {
    if (this.#id) discard(this.#id, this.path);
    this.#id = undefined;
  }

  async #attempt(options: RequestOptions) {
    // A file that has changed or vanished would otherwise look like a network failure.
    if (this.file instanceof File) await this.file.slice(0, 1).arrayBuffer();
    const headers = await this.#conditions();
    // The file that is replaced can have a link of its own.
    if (!(await this.destination.hasConsentFor(this.replaces ? this.path : parentOf(this.path))))
      throw new Declined();
    try {
      if (this.file.size <= WHOLE_BYTES_MAX) await this.#sendWhole({ ...options, headers });
      else await this.#sendParts({ ...options, headers });
    } catch (error) {
      if (!hasCode(error, 'precondition-failed', 'is-a-folder')) throw error;
      const existing = await stat(this.path).catch(ifMissing);
      if (!existing) {
        this.replaces = '';
        throw error;
      }
      if (!(await this.#isStoredAs(existing))) return existing;
    }
    if (this.#id) forget(this.#id);
  }

  async #conditions() {
    const within = (await this.destination.idsAbove(this.path)).join();
    return {
      [this.replaces ? 'if-match' : 'if-none-match']: this.replaces ? `"${this.replaces}"` : '*',
      'x-oc-mtime': String(Math.max(0, Math.floor(this.file.lastModified / 1000))),
      ...(within && { 'x-skep-within': within }),
    };
  }

  /** Recognises this file after the answer to its commit was lost, or when it is dropped again. */
  async #isStoredAs(existing: Item) {
    if (existing.size !== this.file.size) return false;
    const hash = blake3.create();
    for (let from = 0; from < this.file.size; from += WHOLE_BYTES_MAX) {
      hash.update(await bytesOf(await this.#slice(from, from + WHOLE_BYTES_MAX)));
    }
    return bytesToHex(hash.digest()) === noteOf(existing, 'skep:blake3');
  }

  async #sendWhole(options: RequestOptions) {
    const onProgress = (bytes: number) => (this.sentBytes = bytes);
    // A slice has no media type, so the server guesses it as it does for larger files.
    await put(`/a/skep/files/${encodePath(this.path)}`, await this.#slice(0, this.file.size), {
      ...options,
      onProgress,
    });
  }

  async #sendParts(options: RequestOptions) {
    const progress = (await this.#resume(options)) ?? (await this.#open(options));
    if (!progress) return this.#sendWhole(options);
    const [id, parts] = [(this.#id = progress.Id), Math.ceil(this.file.size / PART_BYTES)];
    if (this.source) void keepSource(id, this.source);
    for (let part = progress.Parts; part < parts; part++) {
      // Other uploads may have created more of the folders meanwhile.
      const within = await this.destination.idsAbove(this.path);
      options.signal?.throwIfAborted();
      note({ id, path: this.path, within, share: part / parts });
      const headers = {
        'x-skep-part': String(part),
        'x-skep-digest': await this.#digest(part + 1),
      };
      const onProgress = (bytes: number) => (this.sentBytes = part * PART_BYTES + bytes);
      const body = await this.#part(part);
      await Promise.all([
        put(uploadUrl(id, this.path), body, { ...options, headers, onProgress }),
        this.#digest(Math.min(part + 2, parts)),
      ]);
      this.obstacle = undefined;
    }
    await post(uploadUrl(id, this.path), undefined, {
      ...options,
      headers: await this.#conditions(),
    });
  }

  async #resume(options: RequestOptions) {
    this.#id ??= unfinished().find(({ path }) => path === this.path)?.id;
    if (!this.#id) return;
    const stored = await get<Progress>(uploadUrl(this.#id, this.path), {
      ...options,
      headers: {},
    }).catch(ifMissing);
    const isAlike = Number(stored?.Size) === this.file.size && stored?.PartBytes === PART_BYTES;
    if (isAlike && stored.Digest === (await this.#digest(stored.Parts))) return stored;
    this.discardParts();
  }

  /** Opens an upload, unless too many are open already. */
  #open(options: RequestOptions) {
    const wanted = { Path: this.path, Size: this.file.size, PartBytes: PART_BYTES };
    return post<Progress>('/a/skep/uploads', wanted, options).catch((error) => {
      // A streamed file may be too large to hold in memory as a whole.
      if (!hasCode(error, 'limit-reached') || !(this.file instanceof File)) throw error;
    });
  }

  #part(number: number) {
    return this.#slice(number * PART_BYTES, (number + 1) * PART_BYTES);
  }

  async #slice(from: number, to: number) {
    const { file } = this;
    return file instanceof File ? file.slice(from, to) : file.read(from, to, this.#signal);
  }

  async #digest(parts: number) {
    for (let part = this.#digests.length - 1; part < parts; part++) {
      const bytes = await bytesOf(await this.#part(part));
      // Browsers offer their own, faster SHA-256 only to secure origins.
      const hash = crypto.subtle
        ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))
        : sha256(bytes);
      this.#digests[part + 1] = sha256(concatBytes(this.#digests[part], hash));
    }
    return btoa(String.fromCharCode(...this.#digests[parts]));
  }
}

const bytesOf = async (blob: Blob) => new Uint8Array(await blob.arrayBuffer());

const isPassing = (error: unknown) =>
  error instanceof TypeError ||
  hasCode(error, 'conflict') ||
  (error instanceof ApiError && [401, 408, 429, 502, 503, 504].includes(error.status));
