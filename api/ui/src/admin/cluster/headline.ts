// Says how the cluster is doing, the worst problem first.

import { formatList, plural } from '../../core/format';
import { t } from '../../language/language';
import { isLeaving, nameOf, offlineSince, queuedOf, stateOf, type Overview } from './cluster';

export function headlineOf(overview: Overview): {
  tone: 'good' | 'warn' | 'bad';
  title: string;
} {
  const { causes, status, time } = overview;
  const offline = status.nodes.filter((node) => !node.alive);
  const troubled = status.devices.filter(
    (device) => device.state !== 'active' && !isLeaving(device),
  );
  const device = troubled.find(({ state }) => state !== 'full') ?? troubled[0];
  if (offline.length > 1)
    return {
      tone: 'bad',
      title: t`${offline.length} of ${status.nodes.length} nodes are offline.`,
    };
  if (offline.length === 1) {
    const [node] = offline;
    return {
      tone: 'bad',
      title:
        node.silent_seconds == null
          ? t`Node ${node.name} is offline.`
          : t`Node ${node.name} has been offline since ${offlineSince(node, time)}.`,
    };
  }
  if (device) {
    const node = nameOf(status, device.node);
    return {
      tone: 'bad',
      title:
        device.state === 'failed'
          ? t`Device ${device.id} of node ${node} has failed.`
          : t`Device ${device.id} of node ${node} is ${stateOf(device)}.`,
    };
  }
  if (status.datasources.some(({ available }) => !available))
    return { tone: 'bad', title: t`A datasource doesn’t respond.` };
  if (queuedOf(status)) return { tone: 'warn', title: t`The cluster is repairing itself.` };
  if (causes.length)
    return {
      tone: 'warn',
      title: t`The cluster has ${plural(causes.length, 'warning')}.`,
    };
  if (status.progress) return { tone: 'good', title: t`The cluster is rebalancing.` };
  return { tone: 'good', title: t`The cluster is healthy.` };
}

export function consequenceOf({ status, tolerance }: Overview) {
  const closed = status.datasources.filter(({ available }) => !available).map(({ name }) => name);
  if (closed.length) return t`Files in ${formatList(closed)} can’t be opened right now.`;
  if (tolerance.pools.some(({ now }) => now == null))
    return t`Some files may be unreadable right now.`;
  if (tolerance.pools.some(({ now, healthy }) => now !== healthy))
    return t`Files remain available, with less protection.`;
  return t`No file is lost.`;
}
