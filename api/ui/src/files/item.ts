// Files and folders, and their paths. A path begins with the slug of its workspace.

import { plural } from '../core/format';
import { session, workspaceOf, type Workspace } from '../core/session.svelte';
import { t } from '../language/language';

export const RECYCLE_BIN = 'recycle_bin';

export interface Item {
  id: string;
  path: string;
  name: string;
  /** The name without case and accents. See `keyOf`. */
  key?: string;
  isFolder: boolean;
  size: number;
  /** The modification time in Unix seconds. */
  modified: number;
  etag: string;
  /** JSON values by namespace. */
  notes?: Record<string, string>;
  /** The past instant at which the item is seen. */
  at?: string;
  /** The id of an older version that is seen instead of the current one. */
  version?: string;
  /** The passage of a search result. */
  passage?: string[];
  /** This is set in the overview of all recycle bins. */
  deletion?: { root: string; from: string; by: string; canEdit: boolean };
}

export type TreeNode = Partial<
  Record<'Uuid' | 'Path' | 'Type' | 'Size' | 'MTime' | 'Etag', string>
> & { MetaStore?: object };

export const itemOfNode = (node: TreeNode): Item => ({
  id: node.Uuid ?? '',
  path: node.Path ?? '',
  name: nameOf(node.Path ?? ''),
  isFolder: node.Type === 'COLLECTION',
  size: Number(node.Size ?? 0),
  modified: Number(node.MTime ?? 0),
  etag: node.Etag ?? '',
  notes: node.MetaStore as Item['notes'],
});

export const nameOf = (path: string) => path.slice(path.lastIndexOf('/') + 1);
export const parentOf = (path: string) => path.split('/').slice(0, -1).join('/');
export const isWithin = (path: string, folder: string) => `${path}/`.startsWith(`${folder}/`);

/** Returns the folder at most one level below the workspace that an item is in. */
export const topFolderOf = ({ path }: Item) => parentOf(path).split('/', 2).join('/');

/** Leaves out the items that are inside another one, because they go along with it. */
export function outermost(items: Item[]) {
  const folders = new Set(items.filter(({ isFolder }) => isFolder).map(({ path }) => path));
  return items.filter(({ path }) => !trailOf(parentOf(path)).some((above) => folders.has(above)));
}

/** Returns the path under which the server finds the item at its instant. */
export const pathInTime = ({ path, at }: Pick<Item, 'path' | 'at'>) =>
  at ? path.replace(/^[^/]*/, (slug) => `${slug}@${at}`) : path;

export function labelOf(path: string) {
  if (!path.includes('/')) return workspaceOf(path)?.label ?? path;
  return nameOf(path) === RECYCLE_BIN ? t`Recycle bin` : nameOf(path);
}

/** Returns the paths from the workspace down to `path`. */
export const trailOf = (path: string) =>
  path.split('/').map((_, index, names) => names.slice(0, index + 1).join('/'));

export const locationOf = (path: string) => trailOf(parentOf(path)).map(labelOf).join(' › ');

/** Like `locationOf`, but leaves out the middle of a deep path, so that its end stays visible. */
export function shortLocationOf(path: string) {
  const labels = trailOf(parentOf(path)).map(labelOf);
  return (labels.length > 3 ? [labels[0], '…', labels.at(-1)] : labels).join(' › ');
}

export const describe = (items: Item[]) =>
  items.length === 1 ? labelOf(items[0].path) : plural(items.length, 'item');

export function splitName({ name, isFolder }: { name: string; isFolder?: boolean }) {
  const extension = (!isFolder && /(?<=.)\.\w{1,8}$/.exec(name)?.[0]) || '';
  return { stem: name.slice(0, name.length - extension.length), extension };
}

export const extensionOf = (item: { name: string }) =>
  splitName(item).extension.slice(1).toLowerCase();

export function noteOf(item: Item, namespace: string): string {
  try {
    return String(JSON.parse(item.notes?.[namespace] ?? '""') || '');
  } catch {
    return '';
  }
}

export const isFavourite = (item: Item) => !!noteOf(item, 'bookmark');
export const lockedBy = (item: Item) => noteOf(item, 'content_lock');
export const isInEditor = (item: Item) => !!noteOf(item, 'skep:editor_lock');
/** A deletion through a share records a path that starts at the folder with the bin. */
export const deletedFrom = (item: Item) =>
  item.deletion?.from ??
  noteOf(item, 'pydio:recycle_restore').replace(/^\.(?=\/)/, () => parentOf(parentOf(item.path)));
export const splitTags = (text: string) =>
  [...new Set(text.split(',').map((tag) => tag.trim()))].filter(Boolean);
export const tagsOf = (item: Item) => splitTags(noteOf(item, 'usermeta-tags'));

export const EXTENSIONS = {
  image: 'jpg jpeg png gif webp avif bmp ico svg tif tiff heic heif',
  video: 'mp4 m4v webm mov mkv ogv',
  audio: 'mp3 m4a ogg opus wav flac',
  pdf: 'pdf',
  text: 'txt md markdown log doc docx odt rtf',
  sheet: 'xls xlsx ods',
  data: 'csv tsv',
  drawing: 'dwg dxf ifc odg ppt pptx odp',
  archive: 'zip tar gz tgz xz zst 7z rar',
  code: 'c cpp css go h html ini java js json py rs sh sql toml ts xml yaml yml',
};
const KINDS = new Map(
  Object.entries(EXTENSIONS).flatMap(([kind, list]) => list.split(' ').map((one) => [one, kind])),
);

/** Returns the item's kind, which is also the name of its icon. */
export const kindOf = (item: { name: string; isFolder?: boolean }) =>
  item.isFolder ? 'folder' : (KINDS.get(extensionOf(item)) ?? 'file');

export const iconOfWorkspace = ({ isCell, isPersonal }: Workspace) =>
  isCell ? 'cell' : isPersonal ? 'home' : 'workspace';

/** Says whether an item can be moved or deleted, for lists that are not of one folder. */
export const isChangeable = ({ path, at }: Item) =>
  !at && !!parentOf(path) && !path.split('/').includes(RECYCLE_BIN) && !!workspaceOf(path)?.canEdit;

/** Only its owner shares the items of a cell, and external people share nothing. */
export function canShare({ path, at }: Item) {
  const workspace = workspaceOf(path);
  return !at && !session.user.isExternal && (!workspace?.isCell || workspace.isMine);
}

export const canPutInCell = (item: Item) => session.user.mayCreateCells && canShare(item);
