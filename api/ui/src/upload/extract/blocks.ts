// Reads an archive in blocks that its members share, so that a small one needs no request.

import { readBytes } from '../../files/content';
import type { Item } from '../../files/item';
import type { ReadRange } from './table';

const BLOCK_BYTES = 4 << 20;
/** Each running upload can be at the border between two blocks. */
const BLOCKS_KEPT = 6;
const IDLE_MS = 10_000;

/** The returned function returns less at the end of the archive. */
export function inBlocks(archive: Item, signal = new AbortController().signal): ReadRange {
  /** The blocks by their start, the last used one last. */
  const blocks = new Map<number, Promise<ArrayBuffer>>();
  let timer: number | undefined;

  function blockAt(start: number) {
    let block = blocks.get(start);
    if (!block) {
      block = readBytes(archive, BLOCK_BYTES, signal, start);
      block.catch(() => blocks.delete(start));
    }
    blocks.delete(start);
    blocks.set(start, block);
    for (const old of [...blocks.keys()].slice(0, -BLOCKS_KEPT)) blocks.delete(old);
    clearTimeout(timer);
    timer = window.setTimeout(() => blocks.clear(), IDLE_MS);
    return block;
  }

  return async (from, length) => {
    const end = Math.min(from + length, archive.size);
    const bytes = new Uint8Array(Math.max(0, end - from));
    for (let start = from - (from % BLOCK_BYTES); start < end; start += BLOCK_BYTES) {
      const block = new Uint8Array(await blockAt(start));
      bytes.set(block.subarray(Math.max(0, from - start), end - start), Math.max(0, start - from));
    }
    return bytes.buffer;
  };
}
