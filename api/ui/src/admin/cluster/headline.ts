// Says how the cluster is doing, the worst problem first.

import { formatList, plural } from '../../core/format';
import { nameOf, offlineText, stateOf, type Overview } from './cluster';

export function headlineOf({ status, time }: Overview): {
  tone: 'good' | 'warn' | 'bad';
  title: string;
} {
  const offline = status.nodes.filter((node) => !node.alive);
  const troubled = status.devices.filter((device) => device.state !== 'active');
  const device = troubled.find(({ state }) => state !== 'full') ?? troubled[0];
  if (offline.length > 1)
    return { tone: 'bad', title: `${offline.length} of ${status.nodes.length} nodes are offline.` };
  if (offline.length === 1) {
    const [node] = offline;
    return {
      tone: 'bad',
      title: `Node ${node.name} ${node.silent_seconds == null ? 'is' : 'has been'} ${offlineText(node, time)}.`,
    };
  }
  if (device) {
    const state = device.state === 'failed' ? 'has failed' : `is ${stateOf(device)}`;
    return {
      tone: 'bad',
      title: `Device ${device.id} of node ${nameOf(status, device.node)} ${state}.`,
    };
  }
  if (status.datasources.some(({ available }) => !available))
    return { tone: 'bad', title: 'A datasource doesn’t respond.' };
  if (status.repair_queue) return { tone: 'warn', title: 'The cluster is repairing itself.' };
  if (status.warnings.length)
    return { tone: 'warn', title: `The cluster has ${plural(status.warnings.length, 'warning')}.` };
  return { tone: 'good', title: 'The cluster is healthy.' };
}

export function consequenceOf({ status, tolerance }: Overview) {
  const closed = status.datasources.filter(({ available }) => !available).map(({ name }) => name);
  if (closed.length) return `Files in ${formatList(closed)} can’t be opened right now.`;
  if (tolerance.pools.some(({ now }) => now == null))
    return 'Some files may be unreadable right now.';
  if (tolerance.pools.some(({ now, healthy }) => now !== healthy))
    return 'Files remain available, with less protection.';
  return 'All files are available.';
}
