import { ApiError, encodePath, get, retrying } from '../core/api';
import { itemOfNode, RECYCLE_BIN, type Item, type TreeNode } from './item';
import { BY_NAME, sorted } from './order';

type Row = [string, string, number, number, number, string, Record<string, string>];

/** A folder with more items is read one stretch at a time. */
export const WHOLE_ITEMS_MAX = 200_000;
export const STRETCH_ITEMS = 1000;

/** The place of some items in a folder of `total` items. */
export interface Stretch {
  skip: number;
  total: number;
}

export interface Listing {
  folder: Item;
  items: Item[];
  canEdit: boolean;
  /** The folder that holds the recycle bin. A list of several roots has none. */
  root: string | null;
  /** This is set if `items` are only a part of the folder. */
  stretch?: Stretch;
  /** The age and the total size above which a recycle bin loses items. 0 means unlimited. */
  binLimits?: { Seconds: number; Bytes: number } | null;
  requestedAtMs: number;
}

interface ListOptions {
  at?: string;
  onlyFolders?: boolean;
  /** Stops after the first stretch if the folder is very large. */
  mayPage?: boolean;
  range?: { skip: number; limit: number };
  signal?: AbortSignal;
  /** Receives the listing each time that it has grown. */
  onRows?: (partial: Listing) => void;
}

/**
 * Lists a folder. The recycle bin is left out, except from a stretch, whose indexes must be those
 * of the server. An interrupted stream starts over on another node.
 */
export function list(path: string, options: ListOptions = {}) {
  const { at = '', onlyFolders, mayPage, range, signal, onRows } = options;
  const requestedAtMs = performance.now();
  let url = `/a/skep/list/${encodePath(path)}?at=${encodeURIComponent(at)}`;
  if (onlyFolders) url += '&folders';
  if (mayPage || range) url += '&count';
  if (range) url += `&skip=${range.skip}&limit=${range.limit}`;
  const itemOf = ([id, name, folder, size, modified, etag, notes]: Row): Item => ({
    id,
    path: `${path}/${name}`,
    name,
    key: '',
    isFolder: folder === 1,
    size,
    modified,
    etag,
    notes,
    at,
  });
  return retrying('GET', url, { signal }, async (response) => {
    let listing!: Listing;
    for await (const line of linesOf(response)) {
      if (Array.isArray(line)) {
        const items = line.map(itemOf);
        const hidesBin = path === listing.root && !listing.stretch;
        listing.items.push(...items.filter(({ name }) => name !== RECYCLE_BIN || !hidesBin));
        if (!listing.stretch) onRows?.(listing);
        else if (!range && listing.items.length >= STRETCH_ITEMS) return listing;
      } else if (line.Folder) {
        listing = {
          folder: { ...itemOf(line.Folder), path },
          items: [],
          canEdit: line.CanEdit,
          root: line.Root,
          binLimits: line.BinLimits,
          requestedAtMs,
        };
        if (range || line.Total > WHOLE_ITEMS_MAX)
          listing.stretch = { skip: range?.skip ?? 0, total: line.Total };
      } else if (line.End) return listing;
      else throw new ApiError(Number(line.Code), line);
    }
    throw new TypeError('the listing was cut short');
  });
}

async function* linesOf(response: Response) {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  try {
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      const lines = (rest + piece.value).split('\n');
      rest = lines.pop()!;
      for (const line of lines) yield JSON.parse(line);
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

export const listSubfolders = async (path: string, at: string, signal: AbortSignal) =>
  sorted((await list(path, { at, signal, onlyFolders: true })).items, BY_NAME);

export const stat = async (path: string, signal?: AbortSignal) =>
  itemOfNode((await get<{ Node: TreeNode }>(`/a/tree/stat/${encodePath(path)}`, { signal })).Node);

/** Turns "not found" into `undefined`, for use with `catch`. */
export function ifMissing(error: unknown): undefined {
  if (!(error instanceof ApiError && error.status === 404)) throw error;
}
