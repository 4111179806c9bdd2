// Reads the table of contents of a zip archive (APPNOTE 4.3.12 and 4.3.16). Nothing is unpacked.

import type { StoredName } from './archive-names';
import { crc32 } from './crc32';

const END_MARK = 0x06054b50;
const END_BYTES = 22;
const MEMBER_MARK = 0x02014b50;
const MEMBER_BYTES = 46;
const SIZE_ELSEWHERE = 0xffffffff;
const UTF8_FLAG = 1 << 11;
const UNICODE_PATH_FIELD = 0x7075;

const decoder = new TextDecoder();

export interface ZipRecord {
  /** The fields of fixed length. */
  header: DataView;
  name: StoredName;
  extra: DataView;
  /** The position of the next record. */
  end: number;
}

/** Lists the files, given the end of an archive. Returns `null` if the table isn't all there. */
export function zipMembers(tail: ArrayBuffer, archiveBytes: number) {
  const view = new DataView(tail);
  const end = endOfTable(view);
  if (end < 0) return null;
  let at = view.getUint32(end + 16, true) - (archiveBytes - tail.byteLength);
  if (at < 0 || at > end) return null;

  const members = [];
  for (const { header, name, end: next } of zipRecords(view, at, end)) {
    const size = header.getUint32(24, true);
    if (!['/', '/'.charCodeAt(0)].includes(name.at(-1) ?? ''))
      members.push({ name, size: size === SIZE_ELSEWHERE ? undefined : size });
    at = next;
  }
  return at < end && view.getUint32(at, true) === MEMBER_MARK ? null : members;
}

/** Returns the position of the record that ends an archive, or a negative number. */
export function endOfTable(tail: DataView) {
  let end = tail.byteLength - END_BYTES;
  while (end >= 0 && tail.getUint32(end, true) !== END_MARK) end--;
  return end;
}

/** Yields the whole records of a table from `at` to `end`. The view must cover its buffer. */
export function* zipRecords(view: DataView, at: number, end: number): Generator<ZipRecord> {
  const short = (at: number) => view.getUint16(at, true);
  while (at + MEMBER_BYTES <= end && view.getUint32(at, true) === MEMBER_MARK) {
    const nameEnd = at + MEMBER_BYTES + short(at + 28);
    const extraEnd = nameEnd + short(at + 30);
    if (extraEnd > end) return;
    const bytes = new Uint8Array(view.buffer).subarray(at + MEMBER_BYTES, nameEnd);
    const extra = new DataView(view.buffer, nameEnd, extraEnd - nameEnd);
    const name = zipName(bytes, short(at + 8), extra);
    const header = new DataView(view.buffer, at, MEMBER_BYTES);
    at = extraEnd + short(at + 32);
    yield { header, name, extra, end: at };
  }
}

/** Returns a member's name, as text if a flag or a field says so (APPNOTE 4.4.4 and 4.6.9). */
function zipName(bytes: Uint8Array, flags: number, extra: DataView): StoredName {
  if (flags & UTF8_FLAG) return decoder.decode(bytes);
  for (let at = 0; at + 9 < extra.byteLength; at += 4 + extra.getUint16(at + 2, true)) {
    const length = extra.getUint16(at + 2, true) - 5;
    const isUnicodePath =
      extra.getUint16(at, true) === UNICODE_PATH_FIELD && extra.getUint8(at + 4) === 1;
    if (!isUnicodePath || length <= 0 || at + 9 + length > extra.byteLength) continue;
    // A program that renames a member may leave the field as it was.
    if (extra.getUint32(at + 5, true) === crc32(bytes))
      return decoder.decode(new Uint8Array(extra.buffer, extra.byteOffset + at + 9, length));
  }
  return bytes;
}
