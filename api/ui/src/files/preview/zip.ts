// Reads the table of contents of a zip archive (APPNOTE 4.3.12 and 4.3.16). Nothing is unpacked.

const END_MARK = 0x06054b50;
const END_BYTES = 22;
const MEMBER_MARK = 0x02014b50;
const MEMBER_BYTES = 46;
const SIZE_ELSEWHERE = 0xffffffff;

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
  const decoder = new TextDecoder();
  while (at + MEMBER_BYTES <= end && long(at) === MEMBER_MARK) {
    const nameEnd = at + MEMBER_BYTES + short(at + 28);
    const name = decoder.decode(tail.slice(at + MEMBER_BYTES, nameEnd));
    const size = long(at + 24);
    if (!name.endsWith('/'))
      members.push({ name, size: size === SIZE_ELSEWHERE ? undefined : size });
    at = nameEnd + short(at + 30) + short(at + 32);
  }
  return members;
}
