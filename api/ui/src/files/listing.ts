import { ApiError, encodePath, get, retrying } from '../core/api';
import { itemOfNode, RECYCLE_BIN, type Item, type TreeNode } from './item';
import { BY_NAME, sorted } from './order';

type Row = [string, string, number, number, number, string, Record<string, string>];

export interface Listing {
  folder: Item;
  items: Item[];
  canEdit: boolean;
  /** The folder that holds the recycle bin. A list of several roots has none. */
  root: string | null;
}

interface ListOptions {
  at?: string;
  onlyFolders?: boolean;
  signal?: AbortSignal;
  /** Receives the listing each time that it has grown. */
  onRows?: (partial: Listing) => void;
}

/** Lists a folder without its recycle bin. An interrupted stream starts over on another node. */
export function list(path: string, { at = '', onlyFolders, signal, onRows }: ListOptions = {}) {
  const url = `/a/skep/list/${encodePath(path)}?at=${encodeURIComponent(at)}`;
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
  return retrying('GET', onlyFolders ? `${url}&folders` : url, { signal }, async (response) => {
    let listing!: Listing;
    for await (const line of linesOf(response)) {
      if (Array.isArray(line)) {
        const items = line.map(itemOf);
        listing.items.push(
          ...items.filter(({ name }) => name !== RECYCLE_BIN || path !== listing.root),
        );
        onRows?.(listing);
      } else if (line.Folder) {
        listing = {
          folder: { ...itemOf(line.Folder), path },
          items: [],
          canEdit: line.CanEdit,
          root: line.Root,
        };
      } else if (line.End) return listing;
      else throw new ApiError(Number(line.Code), line);
    }
    throw new TypeError('the listing was cut short');
  });
}

async function* linesOf(response: Response) {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const lines = (rest + piece.value).split('\n');
    rest = lines.pop()!;
    for (const line of lines) yield JSON.parse(line);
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
