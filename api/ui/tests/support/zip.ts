// Writes zip archives, also ones that no ordinary program would.
import { crc32, deflateRawSync } from 'node:zlib';

export interface Zipped {
  /** A text is marked as UTF-8, and bytes are not. */
  name: string | Buffer;
  content?: string | Buffer;
  method?: number;
  flags?: number;
  /** These replace the true values. */
  crc?: number;
  size?: number;
  offset?: number;
  unixMode?: number;
}

/** 3 March 2021 at 10:20:30, as MS-DOS stores it. */
const MOMENT = ((41 << 9) | (3 << 5) | 3) * 0x10000 + ((10 << 11) | (20 << 5) | 15);
const ELSEWHERE = 0xffffffff;

/** Writes numbers, each after its length in bytes. */
function numbers(...fields: [bytes: number, value: number][]) {
  return Buffer.concat(
    fields.map(([bytes, value]) => {
      const all = Buffer.alloc(8);
      all.writeBigUInt64LE(BigInt(value));
      return all.subarray(0, bytes);
    }),
  );
}

// prettier-ignore
export function zip(members: Zipped[], { isZip64 = false } = {}) {
  const bodies: Buffer[] = [];
  const records: Buffer[] = [];
  const narrow = (value: number) => (isZip64 ? ELSEWHERE : value);
  let at = 0;
  for (const member of members) {
    const name = Buffer.from(member.name);
    const content = Buffer.from(member.content ?? '');
    const { method = content.length ? 8 : 0, crc = crc32(content), size = content.length } = member;
    const { offset = at, unixMode = 0 } = member;
    const packed = method === 8 ? deflateRawSync(content) : content;
    const flags = (member.flags ?? 0) | (typeof member.name === 'string' ? 1 << 11 : 0);
    const extra = isZip64
      ? numbers([2, 1], [2, 24], [8, size], [8, packed.length], [8, offset])
      : Buffer.alloc(0);
    const shared = numbers([2, 45], [2, flags], [2, method], [4, MOMENT], [4, crc],
      [4, narrow(packed.length)], [4, narrow(size)], [2, name.length], [2, extra.length]);
    const body = Buffer.concat([numbers([4, 0x04034b50]), shared, name, extra, packed]);
    const rest = numbers([6, 0], [2, 0], [2, unixMode], [4, narrow(offset)]);
    records.push(Buffer.concat([numbers([4, 0x02014b50], [2, 0x032d]), shared, rest, name, extra]));
    bodies.push(body);
    at += body.length;
  }
  const table = Buffer.concat(records);
  const count = members.length;
  const end64 = numbers([4, 0x06064b50], [8, 44], [2, 45], [2, 45], [8, 0], [8, count], [8, count],
    [8, table.length], [8, at], [4, 0x07064b50], [4, 0], [8, at + table.length], [4, 1]);
  const end = numbers([4, 0x06054b50], [4, 0], [2, count], [2, count],
    [4, narrow(table.length)], [4, narrow(at)], [2, 0]);
  return Buffer.concat([...bodies, table, ...(isZip64 ? [end64] : []), end]);
}
