// The state of the cluster, which all of the administrators' screens share.

import { createContext } from 'svelte';
import { get } from '../../core/api';
import { formatBytes, formatMoment, formatTime, plural } from '../../core/format';
import { resource, type Resource } from '../../core/resource.svelte';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';
import type { Call } from '../calls';

export type Overview = Schema<'ClusterOverview'>;
export type Status = Overview['status'];
export type Node = Status['nodes'][number];
export type Device = Status['devices'][number];
export type Worker = Status['workers'][number];
export type Change = Schema<'ClusterAction'> | Schema<'NodeReplacement'>;

const ACTIONS_PATH = '/a/skep/cluster/actions';
const REFRESH_MS = 1000;
const [useCluster, shareCluster] = createContext<Resource<Overview>>();
export { useCluster };

export const followCluster = () =>
  shareCluster(
    resource((signal) => get<Overview>('/a/skep/cluster', { signal }), { everyMs: REFRESH_MS }),
  );

export const pathOf = (change: Change) =>
  'action' in change ? ACTIONS_PATH : '/a/skep/cluster/replace-node';
export const callOf = (change: Change): Call => ['POST', pathOf(change), change];

export const isUnreachable = ({ state }: { state: string }) =>
  state === 'silent' || state === 'failed';
export const isLeaving = ({ state }: Device | Node) => state === 'draining' || state === 'leaving';

const STATES: Record<string, string> = {
  silent: t`offline`,
  active: t`online`,
  failed: t`failed`,
  full: t`full`,
  draining: t`draining`,
  leaving: t`leaving`,
  joining: t`joining`,
  idle: t`idle`,
  running: t`running`,
  paused: t`paused`,
};

export const stateOf = ({ state }: { state: string }) => STATES[state] ?? state;

/** Counts failure domains, as in "2 zones". */
export const countOf = (count: number, domain: string) =>
  ({ device: plural(count, 'device'), zone: plural(count, 'zone') })[domain] ??
  plural(count, 'node');

export const profileOf = ({ code, domain }: Status['pools'][number]) =>
  ({ device: t`${code} by device`, zone: t`${code} by zone` })[domain] ?? t`${code} by node`;

export const nameOf = (status: Status, id: number) =>
  status.nodes.find((node) => node.id === id)?.name ?? `#${id}`;

/** Names a device with its node. The status doesn't list lost devices. */
export function deviceName(status: Status, id: number) {
  const device = status.devices.find((device) => device.id === id);
  return device ? t`Device ${id} of node ${nameOf(status, device.node)}` : t`Lost device ${id}`;
}

/** Names the hardware that limits the room. */
export const limitsOf = (status: Status) => [
  ...status.room.limiting_zones.map((zone) => t`Zone ${zone}`),
  ...status.room.limiting_nodes.map((id) => t`Node ${nameOf(status, id)}`),
  ...status.room.limiting_devices.map((id) => deviceName(status, id)),
];

/** Counts the chunks that need work. Those in a settled cluster only wait for a full disk. */
export const queuedOf = (status: Status) => (status.settled ? 0 : status.repair_queue);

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
    text: total ? t`${formatBytes(used)} of ${formatBytes(total)}` : t`size unknown`,
  };
}

/** The start of each node's silence. Responses differ by seconds, which must not change the text. */
const silentSince = new Map<number, number>();
const JITTER_SECONDS = 15;

export const offlineText = (node: Node, now: number) =>
  node.silent_seconds == null ? t`offline` : t`offline since ${offlineSince(node, now)}`;

export function offlineSince({ id, silent_seconds }: Node, now: number) {
  const silence = silent_seconds ?? 0;
  const since = now - silence;
  if (Math.abs(since - (silentSince.get(id) ?? 0)) > JITTER_SECONDS) silentSince.set(id, since);
  return (silence < 12 * 3600 ? formatTime : formatMoment)(silentSince.get(id)!);
}
