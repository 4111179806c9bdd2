// Inflates one member of a zip archive as its parts are asked for.
//
// Invariants:
// - The last byte is returned only after the size and the checksum of the whole have matched, so
//   an upload cannot commit a damaged file.
// - It holds two parts and one inflated piece, whatever the size of the member.

import { crc32 } from '../../files/preview/crc32';
import { ZipFault } from './fault';
import { HEADER_BYTES, type Member, type ReadRange } from './table';

export const METHODS = { stored: 0, deflate: 8 };

const HEADER_MARK = 0x04034b50;
/** A piece inflates all at once, to at most about a thousand times its size. */
const PIECE_BYTES = 16 << 10;
/** An upload reads one part ahead, and may have to send the one before it again. */
const PARTS_KEPT = 2;

type Bytes = Uint8Array<ArrayBuffer>;

/** One pass through the member. */
interface Pass {
  pieces: ReadableStreamDefaultReader<Bytes>;
  /** The number of bytes that have been inflated, and their checksum. */
  inflated: number;
  crc: number;
  /** The end of the inflated bytes, which nobody has asked for yet. */
  rest: Bytes;
}

export class MemberReader {
  #pass: Pass | undefined;
  #parts: { from: number; to: number; bytes: Bytes }[] = [];
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    readonly member: Member,
    readonly readArchive: ReadRange,
  ) {}

  /** Returns a part. One that lies before the last two starts the inflation over. */
  read(from: number, to: number, signal?: AbortSignal): Promise<Bytes> {
    const part = this.#turn.then(() => this.#read(from, Math.min(to, this.member.size), signal));
    this.#turn = part.catch(() => this.#reset());
    return part;
  }

  /** Frees the memory once the running reads have ended. */
  release() {
    this.#turn = this.#turn.then(() => this.#reset());
  }

  #reset() {
    this.#pass?.pieces.cancel().catch(() => {});
    this.#pass = undefined;
    this.#parts = [];
  }

  async #read(from: number, to: number, signal?: AbortSignal) {
    const kept = this.#parts.find((part) => part.from === from && part.to === to);
    if (kept) return kept.bytes;
    if (this.#pass && positionOf(this.#pass) > from) this.#reset();
    const pass = (this.#pass ??= await this.#begin());
    const bytes = new Uint8Array(to - from);
    for (let at = positionOf(pass); at < to; at = positionOf(pass)) {
      signal?.throwIfAborted();
      if (!pass.rest.length && !(await this.#inflate(pass))) throw damaged();
      const piece = pass.rest.subarray(0, (at < from ? from : to) - at);
      if (at >= from) bytes.set(piece, at - from);
      pass.rest = pass.rest.subarray(piece.length);
    }
    if (to === this.member.size) {
      while (await this.#inflate(pass));
      if (pass.crc !== this.member.crc) throw damaged();
    }
    this.#parts = [...this.#parts, { from, to, bytes }].slice(-PARTS_KEPT);
    return bytes;
  }

  /** Inflates the next piece. Returns false at the end. */
  async #inflate(pass: Pass) {
    // The inflater throws the same class as a lost connection, which an upload would wait out.
    const { value } = await pass.pieces.read().catch((error: unknown) => {
      throw error instanceof ArchiveUnread ? error.cause : damaged();
    });
    if (!value) return false;
    pass.inflated += value.length;
    if (pass.inflated > this.member.size) throw damaged();
    pass.crc = crc32(value, pass.crc);
    pass.rest = value;
    return true;
  }

  async #begin(): Promise<Pass> {
    const { offset, packedSize, method } = this.member;
    const header = new DataView(await this.readArchive(offset, HEADER_BYTES));
    if (header.byteLength < HEADER_BYTES || header.getUint32(0, true) !== HEADER_MARK)
      throw damaged();
    let at = offset + HEADER_BYTES + header.getUint16(26, true) + header.getUint16(28, true);
    const end = at + packedSize;
    const packed = new ReadableStream<Bytes>({
      pull: async (stream) => {
        if (at >= end) return stream.close();
        const from = at;
        at = Math.min(at + PIECE_BYTES, end);
        const piece = await this.readArchive(from, at - from).catch((cause: unknown) => {
          throw new ArchiveUnread('', { cause });
        });
        stream.enqueue(new Uint8Array(piece));
      },
    });
    // Some programs mark an empty file as deflated, and store no byte for it.
    const isPlain = method === METHODS.stored || packedSize === 0;
    const plain = isPlain ? packed : packed.pipeThrough(new DecompressionStream('deflate-raw'));
    return { pieces: plain.getReader(), inflated: 0, crc: 0, rest: new Uint8Array() };
  }
}

/** Carries the failure of a request through the inflater. */
class ArchiveUnread extends Error {}

const damaged = () => new ZipFault('damaged-member');
const positionOf = ({ inflated, rest }: Pass) => inflated - rest.length;
