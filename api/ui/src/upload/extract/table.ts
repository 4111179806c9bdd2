// Reads all that extraction needs from a zip's table of contents, also in ZIP64 (APPNOTE 4.3.12 to
// 4.3.16, and 4.5).
//
// Invariant: the members' bytes lie before the table and do not overlap. Otherwise a tiny archive
// could inflate the same bytes many times.

import type { StoredName } from '../../files/preview/archive-names';
import { endOfTable, zipRecords, type ZipRecord } from '../../files/preview/zip';
import { ITEMS_MAX, ZipFault } from './fault';

export interface Member {
  name: StoredName;
  kind: 'file' | 'folder' | 'link';
  isEncrypted: boolean;
  method: number;
  crc: number;
  size: number;
  packedSize: number;
  /** The position of its local header in the archive. */
  offset: number;
  modifiedMs: number;
}

export type ReadRange = (from: number, length: number) => Promise<ArrayBuffer>;

export const HEADER_BYTES = 30;
/** The records at the end take this much with the longest comment. */
const TAIL_BYTES = 66_000;
const TABLE_BYTES_MAX = 128 << 20;
/** A Mac adds a hidden member for each item, and folders are members too. */
const MEMBERS_MAX = 3 * ITEMS_MAX;
const LOCATOR_MARK = 0x07064b50;
const LOCATOR_BYTES = 20;
const END64_MARK = 0x06064b50;
const ELSEWHERE = 0xffffffff;
const ZIP64_FIELD = 0x0001;
const UNIX_TIME_FIELD = 0x5455;
const UNIX_HOSTS = [3, 19];
const UNIX_KINDS: Record<number, Member['kind'] | undefined> = { 0o04: 'folder', 0o12: 'link' };
const DOS_FOLDER = 0x10;

const huge = (view: DataView, at: number) => Number(view.getBigUint64(at, true));

/** Returns the members in the order of their bytes. */
export async function readTable(read: ReadRange, archiveBytes: number): Promise<Member[]> {
  try {
    const { start, length, shift } = await findTable(read, archiveBytes);
    if (length > TABLE_BYTES_MAX) throw new ZipFault('too-many');
    const table = new DataView(length ? await read(start, length) : new ArrayBuffer(0));
    const members: Member[] = [];
    let end = 0;
    for (const record of zipRecords(table, 0, length)) {
      if (members.push(memberOf(record, shift)) > MEMBERS_MAX) throw new ZipFault('too-many');
      end = record.end;
    }
    // The stated number of members is of no use, because some programs let it overflow.
    if (end !== length) throw new ZipFault('damaged');
    members.sort((one, other) => one.offset - other.offset);
    const overlaps = ({ offset, packedSize }: Member, index: number) =>
      offset + HEADER_BYTES + packedSize > (members[index + 1]?.offset ?? start);
    if (members.some(overlaps)) throw new ZipFault('damaged');
    return members;
  } catch (error) {
    throw error instanceof RangeError ? new ZipFault('damaged') : error;
  }
}

/** `shift` is the length of what was put in front of the archive, such as a program. */
async function findTable(read: ReadRange, archiveBytes: number) {
  const tailStart = Math.max(0, archiveBytes - TAIL_BYTES);
  const tail = new DataView(await read(tailStart, archiveBytes - tailStart));
  const end = endOfTable(tail);
  if (end < 0) throw new ZipFault('damaged');
  const locator = end - LOCATOR_BYTES;
  let stated: { disk: number; length: number; start: number; end: number };
  if (locator >= 0 && tail.getUint32(locator, true) === LOCATOR_MARK) {
    if (tail.getUint32(locator + 16, true) > 1) throw new ZipFault('split');
    const at = huge(tail, locator + 8) - tailStart;
    if (tail.getUint32(at, true) !== END64_MARK) throw new ZipFault('damaged');
    const disk = tail.getUint32(at + 16, true);
    stated = { disk, length: huge(tail, at + 40), start: huge(tail, at + 48), end: at };
  } else {
    const disk = tail.getUint16(end + 4, true);
    const length = tail.getUint32(end + 12, true);
    stated = { disk, length, start: tail.getUint32(end + 16, true), end };
  }
  if (stated.disk) throw new ZipFault('split');
  const start = tailStart + stated.end - stated.length;
  if (start < stated.start) throw new ZipFault('damaged');
  return { start, length: stated.length, shift: start - stated.start };
}

function memberOf({ header, name, extra }: ZipRecord, shift: number): Member {
  const wide = fieldOf(extra, ZIP64_FIELD);
  let taken = 0;
  /** The values that overflow follow each other in the field of ZIP64. */
  function numberAt(at: number) {
    const value = header.getUint32(at, true);
    return value === ELSEWHERE && wide ? huge(wide, 8 * taken++) : value;
  }
  const size = numberAt(24);
  const packedSize = numberAt(20);
  const offset = numberAt(42) + shift;
  const attributes = header.getUint32(38, true);
  const kind = UNIX_HOSTS.includes(header.getUint8(5)) ? UNIX_KINDS[attributes >>> 28] : undefined;
  const isFolder = size === 0 && (kind === 'folder' || !!(attributes & DOS_FOLDER));
  return {
    name,
    kind: kind === 'link' ? kind : isFolder ? 'folder' : 'file',
    isEncrypted: !!(header.getUint16(8, true) & 1),
    method: header.getUint16(10, true),
    crc: header.getUint32(16, true),
    size,
    packedSize,
    offset,
    modifiedMs: timeOf(header, fieldOf(extra, UNIX_TIME_FIELD)),
  };
}

function fieldOf(extra: DataView, id: number) {
  for (let at = 0; at + 4 <= extra.byteLength; at += 4 + extra.getUint16(at + 2, true)) {
    const length = Math.min(extra.getUint16(at + 2, true), extra.byteLength - at - 4);
    if (extra.getUint16(at, true) === id)
      return new DataView(extra.buffer, extra.byteOffset + at + 4, length);
  }
  return undefined;
}

/** The time of MS-DOS has no zone, and counts as local. */
function timeOf(header: DataView, unix?: DataView) {
  if (unix && unix.byteLength >= 5 && unix.getUint8(0) & 1) return unix.getUint32(1, true) * 1000;
  const time = header.getUint16(12, true);
  const day = header.getUint16(14, true);
  if (!day) return Date.now();
  return new Date(
    1980 + (day >> 9),
    ((day >> 5) & 15) - 1,
    day & 31,
    time >> 11,
    (time >> 5) & 63,
    (time & 31) * 2,
  ).getTime();
}
