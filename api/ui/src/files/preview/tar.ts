// Lists a tar archive (POSIX ustar and pax, and GNU long names). It has no table of contents, so
// all of it must be read, and a large one is listed only in part.

import type { StoredName } from './archive-names';

const BLOCK_BYTES = 512;
const READ_BYTES_MAX = 64 << 20;
const EXTENSION_BYTES_MAX = 1 << 16;

const decoder = new TextDecoder();
const textOf = (bytes: Uint8Array, from = 0, length = bytes.length) =>
  decoder.decode(fieldOf(bytes, from, length));

function fieldOf(bytes: Uint8Array, from = 0, length = bytes.length) {
  const field = bytes.subarray(from, from + length);
  return field.slice(0, field.includes(0) ? field.indexOf(0) : length);
}

/** Lists the files. `rows` is `null` if not even the first header can be read. */
export async function tarMembers(stream: ReadableStream<Uint8Array>) {
  const reader = stream.getReader();
  const take = taker(reader);
  const rows: { name: StoredName; size: number }[] = [];
  let longName: StoredName | undefined;
  try {
    for (let header; (header = await take(BLOCK_BYTES));) {
      if (header.every((byte) => byte === 0)) return { rows, isComplete: true };
      const [size, type] = [parseInt(textOf(header, 124, 12), 8), textOf(header, 156, 1)];
      if (!hasRightChecksum(header) || !(size >= 0)) break;
      const isFile = ['', '0', '7'].includes(type);
      if (isFile) rows.push({ name: longName ?? nameOf(header), size });
      const isExtension = ['L', 'x'].includes(type) && size <= EXTENSION_BYTES_MAX;
      const content = await take(Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES, isExtension);
      if (!content) break;
      const name = type === 'L' ? fieldOf(content) : /^\d+ path=(.*)$/m.exec(textOf(content))?.[1];
      longName = name?.length ? name : undefined;
    }
    return { rows: rows.length > 0 ? rows : null, isComplete: false };
  } finally {
    reader.cancel().catch(() => {});
  }
}

function nameOf(header: Uint8Array) {
  const prefix = textOf(header, 257, 6) === 'ustar' ? fieldOf(header, 345, 155) : [];
  const name = fieldOf(header, 0, 100);
  return prefix.length ? Uint8Array.of(...prefix, '/'.charCodeAt(0), ...name) : name;
}

/** The sum counts the checksum's own field as spaces. */
const hasRightChecksum = (header: Uint8Array) =>
  parseInt(textOf(header, 148, 8), 8) ===
  header.reduce((sum, byte, at) => sum + (at >= 148 && at < 156 ? 32 : byte), 0);

/** Returns a function that reads or skips bytes. It gives up at the end, a failure or the limit. */
function taker(reader: ReadableStreamDefaultReader<Uint8Array>) {
  let rest: Uint8Array = new Uint8Array();
  let takenBytes = 0;
  return async (length: number, isKept = true) => {
    if ((takenBytes += length) > READ_BYTES_MAX) return;
    const kept = new Uint8Array(isKept ? length : 0);
    for (let done = 0; done < length;) {
      if (rest.length === 0) {
        const piece = await reader.read().catch(() => undefined);
        if (!piece?.value) return;
        rest = piece.value;
      }
      const some = rest.subarray(0, length - done);
      if (isKept) kept.set(some, done);
      [rest, done] = [rest.subarray(some.length), done + some.length];
    }
    return kept;
  };
}
