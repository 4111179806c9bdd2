// Decides which files and folders an archive becomes, or refuses it. It does no I/O.
//
// Invariant: every path stays below the target folder, and no two items have the same one.

import { EXTRACTED_BYTES_MAX, ITEMS_MAX, ZipFault } from './fault';
import type { Member } from './table';

export interface Plan {
  /** The name of the folder that holds everything in the archive. The paths leave it out. */
  top?: string;
  files: { path: string; member: Member }[];
  /** The folders that no file and no other folder creates. */
  emptyFolders: string[];
  bytes: number;
  /** The number of files whose name was taken or had control characters. */
  renamed: number;
  /** The number of symbolic links, which are left out. */
  links: number;
}

const NAME_CHARACTERS_MAX = 255;
const PATH_BYTES_MAX = 4096;
const PATH_NAMES_MAX = 256;
/** Stored and Deflate. */
const METHODS = [0, 8];
/** A Mac adds these to its archives, and shows none of them. */
const MAC_FOLDER = '__MACOSX';
const MAC_FILES = ['.DS_Store', 'Icon\r'];

const encoder = new TextEncoder();

/** `names` are the decoded names of the members. */
export function planOf(members: Member[], names: string[]): Plan {
  const folders = new Set<string>();
  const parents = new Set<string>();
  const found: Plan['files'] = [];
  const mended = new Set<Member>();
  let links = 0;
  for (const [index, member] of members.entries()) {
    const name = names[index];
    const stored = partsOf(name);
    if (!stored.length || stored.includes(MAC_FOLDER)) continue;
    const parts = stored.map((part) => part.replace(/\p{Cc}/gu, '_'));
    const path = parts.join('/');
    checkLength(path);
    for (let depth = parts.length - 1; depth > 0; depth--) {
      const parent = parts.slice(0, depth).join('/');
      const isKnown = folders.has(parent);
      folders.add(parent);
      if (depth < parts.length - 1) parents.add(parent);
      if (isKnown) break;
    }
    if (member.kind === 'link') links++;
    else if (!MAC_FILES.includes(stored[stored.length - 1])) {
      parents.add(parts.slice(0, -1).join('/'));
      if (member.kind === 'folder' || /[/\\]$/.test(name)) folders.add(path);
      else {
        checkReadable(member, name);
        found.push({ path, member });
        if (path !== stored.join('/')) mended.add(member);
      }
    }
    if (found.length + folders.size > ITEMS_MAX) throw new ZipFault('too-many');
  }
  const bytes = found.reduce((sum, { member }) => sum + member.size, 0);
  if (bytes > EXTRACTED_BYTES_MAX) throw new ZipFault('too-large');

  const files = withFreePaths(found, folders);
  const isRenamed = ({ path, member }: Plan['files'][number], index: number) =>
    path !== found[index].path || mended.has(member);
  const tops = new Set(
    [...folders, ...files.map(({ path }) => path)].map((it) => it.split('/')[0]),
  );
  const top = tops.size === 1 && folders.size ? [...tops][0] : undefined;
  const below = (path: string) => (top ? path.slice(top.length + 1) : path);
  return {
    top,
    files: files.map(({ path, member }) => ({ path: below(path), member })),
    emptyFolders: [...folders].filter((it) => !parents.has(it) && it !== top).map(below),
    bytes,
    renamed: files.filter(isRenamed).length,
    links,
  };
}

/** Refuses a path that the server would. */
export function checkLength(path: string) {
  const names = path.split('/');
  const isLong = (name: string) =>
    name.length > NAME_CHARACTERS_MAX && [...name].length > NAME_CHARACTERS_MAX;
  if (names.length > PATH_NAMES_MAX || names.some(isLong)) throw new ZipFault('long-name', path);
  if (encoder.encode(path).length > PATH_BYTES_MAX) throw new ZipFault('long-name', path);
}

/** Some Windows programs separate names with backslashes. */
function partsOf(name: string) {
  const parts = name
    .normalize()
    .split(/[/\\]/)
    .filter((part) => part !== '' && part !== '.');
  // Some services add a member with the name "/", which stands for the archive itself.
  if (parts.includes('..') || (parts.length && /^([a-z]:)?[/\\]/i.test(name)))
    throw new ZipFault('outside', name);
  return parts;
}

function checkReadable({ isEncrypted, method }: Member, name: string) {
  if (isEncrypted) throw new ZipFault('encrypted', name);
  if (!METHODS.includes(method)) throw new ZipFault('unknown-method', name);
}

/** Numbers a file whose path is that of a folder or of an earlier file. */
function withFreePaths(files: Plan['files'], folders: Set<string>) {
  const wanted = new Set(files.map(({ path }) => path));
  const taken = new Set(folders);
  const lastNumbers = new Map<string, number>();
  return files.map(({ path, member }) => {
    let free = path;
    while (taken.has(free) || (free !== path && wanted.has(free))) {
      const number = (lastNumbers.get(path) ?? 1) + 1;
      lastNumbers.set(path, number);
      free = path.replace(/(?<=[^/])(\.\w{1,8})?$/, ` (${number})$1`);
    }
    taken.add(free);
    return { path: free, member };
  });
}
