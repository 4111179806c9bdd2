// Reads a zip's table of contents with zip.js, which also inflates the members.

import {
  configure,
  ERR_SPLIT_ZIP_FILE,
  Reader,
  ZipReader,
  type FileEntry,
} from '@zip.js/zip.js/lib/zip-core-custom.js';
import type { StoredName } from '../../files/preview/archive-names';
import { ITEMS_MAX, ZipFault, type FaultKind } from './fault';

export interface Member {
  name: StoredName;
  kind: 'file' | 'folder' | 'link';
  isEncrypted: boolean;
  method: number;
  size: number;
  modifiedMs: number;
  /** Fails if the size or checksum is wrong, or if the bytes are also those of another member. */
  inflate: (into: WritableStream) => Promise<void>;
}

export type ReadRange = (from: number, length: number) => Promise<ArrayBuffer>;

const TABLE_BYTES_MAX = 128 << 20;
/** A Mac adds a hidden member for each item, and folders are members too. */
const MEMBERS_MAX = 3 * ITEMS_MAX;

// A chunk inflates all at once, to at most about a thousand times its size. A paused upload keeps
// its inflater, for which others must not wait.
configure({ chunkSize: 16 << 10, useWebWorkers: false, maxWorkers: ITEMS_MAX });

/** Carries the failure of a request through the library. An upload waits out a lost connection. */
class ArchiveUnread extends Error {}

class RangeReader extends Reader<ReadRange> {
  constructor(
    readonly read: ReadRange,
    size: number,
  ) {
    super(read);
    this.size = size;
  }

  override async readUint8Array(from: number, length: number) {
    try {
      if (Math.min(length, this.size - from) > TABLE_BYTES_MAX) throw new ZipFault('too-many');
      return new Uint8Array(await this.read(from, length));
    } catch (cause) {
      throw new ArchiveUnread('', { cause });
    }
  }
}

function fail(error: unknown, kind: FaultKind): never {
  if (error instanceof ArchiveUnread) throw error.cause;
  throw new ZipFault((error as Error).message === ERR_SPLIT_ZIP_FILE ? 'split' : kind);
}

async function inflate(entry: FileEntry, into: WritableStream) {
  // Some programs mark an empty file as deflated, and store no byte for it.
  if (!entry.compressedSize && !entry.uncompressedSize && !entry.crc32) return;
  await entry.getData(into, { preventClose: true }).catch((error) => fail(error, 'damaged-member'));
}

/** Yields the members in the order of the table. Each takes some KiB for as long as it is kept. */
export async function* membersOf(read: ReadRange, archiveBytes: number): AsyncGenerator<Member> {
  const archive = new ZipReader(new RangeReader(read, archiveBytes), {
    strictness: 'tolerant',
    checkCrc32: true,
    checkOverlappingEntry: true,
  });
  let count = 0;
  try {
    for await (const entry of archive.getEntriesGenerator()) {
      if (++count > MEMBERS_MAX) break;
      const isUnicode = entry.bitFlag?.languageEncodingFlag || entry.extraFieldUnicodePath?.valid;
      const isFolder = entry.directory && entry.uncompressedSize === 0;
      yield {
        name: isUnicode ? entry.filename : entry.rawFilename,
        kind: entry.symlink ? 'link' : isFolder ? 'folder' : 'file',
        isEncrypted: entry.encrypted,
        method: entry.compressionMethod,
        size: entry.uncompressedSize,
        modifiedMs: entry.lastModDate.getTime(),
        inflate: (into) => inflate(entry as FileEntry, into),
      };
    }
  } catch (error) {
    fail(error, 'damaged');
  }
  if (count > MEMBERS_MAX) throw new ZipFault('too-many');
}

export async function readTable(read: ReadRange, archiveBytes: number) {
  const members = [];
  for await (const member of membersOf(read, archiveBytes)) members.push(member);
  return members;
}
