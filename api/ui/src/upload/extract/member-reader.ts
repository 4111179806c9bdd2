// Inflates one member of a zip archive as its parts are asked for.
//
// Invariants:
// - The last byte is returned only after the size and the checksum of the whole have matched, so
//   an upload cannot commit a damaged file.
// - It holds two parts and one inflated piece, whatever the size of the member.

import { ZipFault } from './fault';
import type { Member } from './table';

/** An upload reads one part ahead, and may have to send the one before it again. */
const PARTS_KEPT = 2;

type Bytes = Uint8Array<ArrayBuffer>;

/** One pass through the member. */
interface Pass {
  pieces: ReadableStreamDefaultReader<Bytes>;
  /** The number of bytes that have been inflated. */
  inflated: number;
  /** The end of the inflated bytes, which nobody has asked for yet. */
  rest: Bytes;
}

export class MemberReader {
  #pass: Pass | undefined;
  #parts: { from: number; to: number; bytes: Bytes }[] = [];
  #turn: Promise<unknown> = Promise.resolve();

  constructor(readonly member: Member) {}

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
    const pass = (this.#pass ??= this.#begin());
    const bytes = new Uint8Array(to - from);
    for (let at = positionOf(pass); at < to; at = positionOf(pass)) {
      signal?.throwIfAborted();
      if (!pass.rest.length && !(await this.#inflate(pass))) throw damaged();
      const piece = pass.rest.subarray(0, (at < from ? from : to) - at);
      if (at >= from) bytes.set(piece, at - from);
      pass.rest = pass.rest.subarray(piece.length);
    }
    if (to === this.member.size) while (await this.#inflate(pass));
    this.#parts = [...this.#parts, { from, to, bytes }].slice(-PARTS_KEPT);
    return bytes;
  }

  /** Inflates the next piece. Returns false at the end. */
  async #inflate(pass: Pass) {
    const { value } = await pass.pieces.read();
    if (!value) return false;
    pass.inflated += value.length;
    if (pass.inflated > this.member.size) throw damaged();
    pass.rest = value;
    return true;
  }

  /** The pieces end only after the library has accepted the whole member. */
  #begin(): Pass {
    const { readable, writable } = new TransformStream<Bytes, Bytes>();
    this.member
      .inflate(writable)
      .then(
        () => writable.close(),
        (error) => writable.abort(error),
      )
      .catch(() => {});
    return { pieces: readable.getReader(), inflated: 0, rest: new Uint8Array() };
  }
}

const damaged = () => new ZipFault('damaged-member');
const positionOf = ({ inflated, rest }: Pass) => inflated - rest.length;
