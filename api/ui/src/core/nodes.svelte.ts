// Chooses the node that the page talks to.
//
// Invariant: a request is given up only if another node has answered and its own has not. All
// requests share their probes, so that these cannot fill a slow line.

import { recall, remember } from './storage';

/** The shortest and the longest silence after which a node is probed. */
const QUIET_MS = 2000;
const QUIET_MS_MAX = 16_000;
/** The time that a node has for a probe before the others get one too. */
const HEAD_START_MS = 3000;
const PROBE_WAIT_MS = 30_000;
const SEARCH_PAUSE_MS_MAX = 4000;

let peers = recall<string[]>('nodes', []);
let current = location.origin;

/** The state of the connection, for display. */
export const connection = $state({
  origin: current,
  /** The number of changes whose result is not known yet. */
  unsettled: 0,
});

export const currentNode = () => current;

export function setNodes(origins: string[]) {
  peers = origins.filter(
    (origin) => origin !== location.origin && origin.startsWith(location.protocol),
  );
  remember('nodes', peers);
}

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

async function probe(origin: string, ...stops: AbortSignal[]) {
  const signal = AbortSignal.any([...stops, AbortSignal.timeout(PROBE_WAIT_MS)]);
  await fetch(`${origin}/a/config/discovery`, { signal, cache: 'no-store', credentials: 'omit' });
  return origin;
}

export const responds = async (origin: string) => !!(await probe(origin).catch(() => false));

/** Returns the first of the other nodes that answers. */
async function firstBesides(origin: string) {
  const done = new AbortController();
  const others = [location.origin, ...peers].filter((other) => other !== origin);
  const first = await Promise.any(others.map((other) => probe(other, done.signal))).catch(() => '');
  done.abort();
  return first;
}

function replace(failed: string, next: string) {
  if (failed === current) connection.origin = current = next;
}

/** Tells a silent node from a slow request or a slow line, for all requests that wait for it. */
class NodeWatch {
  /** The time that the last probe took, or 0 if the node has answered quickly since. */
  delayMs = 0;
  #origin: string;
  #waiting: AbortController[] = [];
  #quietMs = QUIET_MS;
  #heardAtMs = 0;
  #timer?: number;
  #isProbing = false;

  constructor(origin: string) {
    this.#origin = origin;
  }

  /** Runs a request, whose signal aborts it if the node turns out to be silent. */
  async run<T>(send: (signal: AbortSignal) => Promise<T>) {
    const request = new AbortController();
    const sentAtMs = performance.now();
    if (this.#waiting.push(request) === 1) this.#schedule();
    try {
      const result = await send(request.signal);
      if (performance.now() - sentAtMs < QUIET_MS) {
        this.#quietMs = QUIET_MS;
        this.delayMs = 0;
      }
      this.hear();
      return result;
    } catch (error) {
      throw request.signal.reason ?? error;
    } finally {
      this.#waiting = this.#waiting.filter((other) => other !== request);
    }
  }

  /** Notes a sign of life. */
  hear() {
    this.#heardAtMs = performance.now();
    this.#schedule();
  }

  #schedule() {
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => this.#check(), this.#quietMs);
  }

  async #check() {
    if (this.#isProbing || this.#waiting.length === 0) return;
    this.#isProbing = true;
    const next = await this.#findBetter();
    this.#isProbing = false;
    this.#quietMs = next ? QUIET_MS : Math.min(2 * this.#quietMs, QUIET_MS_MAX);
    this.#schedule();
    if (!next) return;
    replace(this.#origin, next);
    for (const request of this.#waiting) request.abort(new TypeError('silent node'));
  }

  /** Returns another node if it answers and this one does not. */
  async #findBetter() {
    const begunAtMs = performance.now();
    const isAlive = () => this.#heardAtMs >= begunAtMs;
    const own = responds(this.#origin).then((hasAnswered) => {
      if (!hasAnswered) return;
      this.delayMs = performance.now() - begunAtMs;
      this.hear();
    });
    await Promise.race([own, pause(HEAD_START_MS)]);
    if (isAlive()) return '';
    const askedAtMs = performance.now();
    const other = await firstBesides(this.#origin);
    // The slower the line, the more its delays vary.
    await Promise.race([own, pause(performance.now() - askedAtMs)]);
    return isAlive() ? '' : other;
  }
}

const watches: Record<string, NodeWatch> = {};

export const watchOf = (origin: string) => (watches[origin] ??= new NodeWatch(origin));

let search: Promise<void> | undefined;
let searchPauseMs = 0;

/** Changes to the node that responds first, unless another request has done so already. */
export async function leaveNode(failed: string) {
  if (failed !== current) return;
  await (search ??= searchBesides(failed).finally(() => (search = undefined)));
}

async function searchBesides(failed: string) {
  if (peers.length === 0 && failed === location.origin) return;
  await pause(searchPauseMs);
  const next = await firstBesides(failed);
  searchPauseMs = next ? 0 : Math.min(2 * searchPauseMs || 250, SEARCH_PAUSE_MS_MAX);
  if (next) replace(failed, next);
}

/** Opens this screen on another node, if one responds. */
export async function moveToPeer() {
  await leaveNode(location.origin);
  if (current !== location.origin) location.replace(current + location.pathname + location.search);
}
