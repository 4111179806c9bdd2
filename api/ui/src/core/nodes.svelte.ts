// Chooses the node that the page talks to.

import { recall, remember } from './storage';

const PROBE_WAIT_MS = 3000;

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

async function probe(origin: string) {
  const signal = AbortSignal.timeout(PROBE_WAIT_MS);
  await fetch(`${origin}/a/config/discovery`, { signal, cache: 'no-store', credentials: 'omit' });
  return origin;
}

export const responds = async (origin: string) => !!(await probe(origin).catch(() => false));

/** Tells a silent node from a slow request. Without another node, waiting is all that is left. */
export const isSilent = async (origin: string) => peers.length > 0 && !(await responds(origin));

/** Changes to the node that responds first, unless another request has done so already. */
export async function leaveNode(failed: string) {
  if (failed !== current) return;
  const others = [location.origin, ...peers].filter((origin) => origin !== failed);
  const next = await Promise.any(others.map(probe)).catch(() => failed);
  if (failed === current) connection.origin = current = next;
}

/** Opens this screen on another node, if one responds. */
export async function moveToPeer() {
  await leaveNode(location.origin);
  if (current !== location.origin) location.replace(current + location.pathname + location.search);
}
