import { ApiError } from '../core/api';
import { watchFolder } from './changes';
import { list, stat, STRETCH_ITEMS, WHOLE_ITEMS_MAX, type Listing } from './listing';

/** Above this size, a folder's ETag is compared before it is listed again just in case. */
const LARGE_ITEMS = 2000;
const REDRAW_MS = 2000;

/** A listing that keeps itself up to date. An outage leaves the last known rows in place. */
export class LiveFolder {
  listing = $state.raw<Listing>();
  error = $state.raw<unknown>();
  isLoading = $state(true);
  /** The time of the last complete listing, in Unix seconds. */
  listedAt = $state(0);
  refresh = async () => {};
  /** The start of the stretch that is wanted, if the folder is very large. */
  #skip = 0;
  #isStretchQueued = false;

  /** Loads the stretch around an index. Calls that arrive during a request share the next one. */
  showAround(index: number) {
    const skip = Math.max(0, index - STRETCH_ITEMS / 2);
    if (skip === this.#skip) return;
    this.#skip = skip;
    if (!this.#isStretchQueued) void this.refresh();
    this.#isStretchQueued = true;
  }

  /** Starts showing a folder, and returns the function that stops it. */
  follow(path: string, at: string) {
    const stopping = new AbortController();
    const { signal } = stopping;
    this.#skip = 0;
    let running = this.#load(path, at, signal, true);
    this.refresh = () => (running = running.then(() => this.#load(path, at, signal, false)));
    const stop = watchFolder(path, async (isCertain) => {
      await running;
      if (this.error || (!at && (isCertain || (await this.#mayDiffer(path))))) await this.refresh();
    });
    return () => {
      stop();
      stopping.abort();
    };
  }

  async #mayDiffer(path: string) {
    if (!this.listing || this.listing.items.length < LARGE_ITEMS) return true;
    return this.listing.folder.etag !== (await stat(path).catch(() => undefined))?.etag;
  }

  async #listStretch(path: string, at: string, signal: AbortSignal) {
    const range = { skip: this.#skip, limit: STRETCH_ITEMS };
    const listing = await list(path, { at, signal, range });
    // The folder may have shrunk.
    if (listing.stretch!.total > Math.max(WHOLE_ITEMS_MAX, range.skip)) return listing;
  }

  async #load(path: string, at: string, signal: AbortSignal, isFirst: boolean) {
    this.#isStretchQueued = false;
    let drawnAt = -Infinity;
    // Each drawing sorts all rows, so the first ones are drawn at once and further ones rarely.
    const onRows = (partial: Listing) => {
      if (!isFirst || signal.aborted || performance.now() - drawnAt < REDRAW_MS) return;
      drawnAt = performance.now();
      this.listing = { ...partial, items: [...partial.items] };
    };
    if (isFirst) [this.isLoading, this.error] = [true, undefined];
    try {
      const stretch =
        !isFirst && this.listing?.stretch && (await this.#listStretch(path, at, signal));
      const listing = stretch || (await list(path, { at, signal, onRows, mayPage: true }));
      signal.throwIfAborted();
      [this.listing, this.error] = [listing, undefined];
      this.listedAt = Date.now() / 1000;
    } catch (error) {
      if (signal.aborted) return;
      const isRefused = error instanceof ApiError && [403, 404, 410].includes(error.status);
      if (isRefused || this.listing?.folder.at !== at) this.listing = undefined;
      this.error = error;
    }
    this.isLoading = false;
  }
}
