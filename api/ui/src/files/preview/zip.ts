// Reads the table of contents of a zip archive (APPNOTE 4.3.12 and 4.3.16). Nothing is unpacked.

import type { StoredName } from './archive-names';

const END_MARK = 0x06054b50;
const END_BYTES = 22;
const MEMBER_MARK = 0x02014b50;
const MEMBER_BYTES = 46;
const SIZE_ELSEWHERE = 0xffffffff;
const UTF8_FLAG = 1 << 11;
const UNICODE_PATH_FIELD = 0x7075;

const decoder = new TextDecoder();

/** Lists the files, given the end of an archive. Returns `null` if the table isn't all there. */
export function zipMembers(tail: ArrayBuffer, archiveBytes: number) {
  const view = new DataView(tail);
  const short = (at: number) => view.getUint16(at, true);
  const long = (at: number) => view.getUint32(at, true);
  let end = tail.byteLength - END_BYTES;
  while (end >= 0 && long(end) !== END_MARK) end--;
  if (end < 0) return null;
  let at = long(end + 16) - (archiveBytes - tail.byteLength);
  if (at < 0 || at > end) return null;

  const members = [];
  while (at + MEMBER_BYTES <= end && long(at) === MEMBER_MARK) {
    const nameEnd = at + MEMBER_BYTES + short(at + 28);
    const extraEnd = nameEnd + short(at + 30);
    if (extraEnd > end) return null;
    const bytes = new Uint8Array(tail).subarray(at + MEMBER_BYTES, nameEnd);
    const extra = new DataView(tail, nameEnd, extraEnd - nameEnd);
    const name = zipName(bytes, short(at + 8), extra);
    const size = long(at + 24);
    if (bytes.at(-1) !== '/'.charCodeAt(0))
      members.push({ name, size: size === SIZE_ELSEWHERE ? undefined : size });
    at = extraEnd + short(at + 32);
  }
  return members;
}

/** Returns a member's name, as text if a flag or a field says so (APPNOTE 4.4.4 and 4.6.9). */
export function zipName(bytes: Uint8Array, flags: number, extra: DataView): StoredName {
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

function crc32(bytes: Uint8Array) {
  let sum = -1;
  for (const byte of bytes) {
    sum ^= byte;
    for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (sum & 1 ? 0xedb88320 : 0);
  }
  return ~sum >>> 0;
}
