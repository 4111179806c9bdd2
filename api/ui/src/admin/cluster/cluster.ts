// The state of the cluster, which all of the administrators' screens share.

import { createContext } from 'svelte';
import { get } from '../../core/api';
import { formatBytes, formatMoment, formatTime } from '../../core/format';
import type { Resource } from '../../core/resource.svelte';
import { resource } from '../../core/resource.svelte';
import type { Schema } from '../../core/schema';
import type { Call } from '../calls';

export type Overview = Schema<'ClusterOverview'>;
export type Status = Overview['status'];
export type Node = Status['nodes'][number];
export type Device = Status['devices'][number];

const REFRESH_MS = 1000;
const [useCluster, shareCluster] = createContext<Resource<Overview>>();
export { useCluster };

export const followCluster = () =>
  shareCluster(
    resource((signal) => get<Overview>('/a/skep/cluster', { signal }), { everyMs: REFRESH_MS }),
  );

export const callOf = (action: Schema<'ClusterAction'>): Call => [
  'POST',
  '/a/skep/cluster/actions',
  action,
];

export const isUnreachable = ({ state }: Device) => state === 'silent' || state === 'failed';
export const stateOf = ({ state }: Device) =>
  ({ silent: 'offline', active: 'online' })[state] ?? state;
export const devicesOf = (status: Status, node: Node) =>
  status.devices.filter((device) => device.node === node.id);
export const nameOf = (status: Status, id: number) =>
  status.nodes.find((node) => node.id === id)?.name ?? `#${id}`;
export const sum = <T>(rows: T[], value: (row: T) => number) =>
  rows.reduce((total, row) => total + value(row), 0);

/** Returns the space on the devices' file systems, including what other programs store there. */
export function spaceOf(devices: Device[]) {
  const total = sum(devices, (device) => device.total_bytes);
  const free = sum(devices, (device) => device.free_bytes);
  const used = total - free;
  return {
    total,
    free,
    share: total && used / total,
    text: total ? `${formatBytes(used)} of ${formatBytes(total)}` : 'size unknown',
  };
}

/** The start of each node's silence. Responses differ by seconds, which must not change the text. */
const silentSince = new Map<number, number>();
const JITTER_SECONDS = 15;

export function offlineText({ id, silent_seconds: silence }: Node, now: number) {
  if (silence == null) return 'offline';
  const since = now - silence;
  if (Math.abs(since - (silentSince.get(id) ?? 0)) > JITTER_SECONDS) silentSince.set(id, since);
  return `offline since ${(silence < 12 * 3600 ? formatTime : formatMoment)(silentSince.get(id)!)}`;
}
