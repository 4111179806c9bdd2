// The menus of the cluster’s parts. Each entry has a REST action and the same as a command.

import type { HTMLInputAttributes } from 'svelte/elements';
import { openDialog, type MenuEntry } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import ActionDialog from './ActionDialog.svelte';
import {
  isLeaving,
  isUnreachable,
  nameOf,
  type Change,
  type Device,
  type Node,
  type Status,
  type Worker,
} from './cluster';

export interface Action {
  label: string;
  name: string;
  text: string;
  /** The one value that the action asks for. */
  field?: HTMLInputAttributes & { label: string; hint?: string; options?: Record<string, string> };
  confirmation?: string;
  plan(value: string, force: boolean): [Change, (string | number)[]];
}

const entry = (icon: string, action: Action): MenuEntry => ({
  label: action.label,
  icon,
  danger: !!action.confirmation,
  run: () => openDialog(ActionDialog, action),
});

const DRAIN = {
  label: t`Drain`,
  text: t`Its data moves elsewhere, and files stay available meanwhile. You can take this back.`,
};
const UNDRAIN = { label: t`Use again`, text: t`It takes its share of the data again.` };
const REMOVE = {
  label: t`Remove`,
  text: t`Its data moves elsewhere first, and then it leaves the cluster for good.`,
};

export function nodeMenu(subject: Node) {
  const { name: node, alive, zone } = subject;
  const name = t`node ${node}`;
  return {
    name,
    entries: [
      alive &&
        entry('plus', {
          label: t`Add a device`,
          name,
          text: t`Mount the disk on this node first. It fills up by itself.`,
          field: { label: t`Empty folder`, placeholder: '/mnt/disk3', required: true },
          plan: (path) => [
            { action: 'add_device', node, path },
            ['device', 'add', path, '--node', node],
          ],
        }),
      entry('globe', {
        label: t`Set zone`,
        name,
        text: t`Nodes that can fail together belong in one zone. Data moves to follow the change.`,
        field: { label: t`Zone`, value: zone, required: true },
        plan: (zone) => [{ action: 'set_zone', node, zone }, ['node', 'set-zone', node, zone]],
      }),
      isLeaving(subject)
        ? entry('undo', {
            ...UNDRAIN,
            name,
            plan: () => [{ action: 'undrain_node', node }, ['node', 'undrain', node]],
          })
        : entry('move', {
            ...DRAIN,
            name,
            plan: () => [{ action: 'drain_node', node }, ['node', 'drain', node]],
          }),
      !alive &&
        entry('repair', {
          label: t`Replace`,
          name,
          confirmation: node,
          text: t`A new machine takes its place, and the files keep their profile until it has joined. This can’t be undone.`,
          plan: (_, force) => [{ node, force }, ['node', 'replace', node, '--yes']],
        }),
      alive
        ? entry('bin', {
            ...REMOVE,
            name,
            confirmation: node,
            plan: (_, force) => [
              { action: 'remove_node', node, force },
              ['node', 'remove', node, '--yes'],
            ],
          })
        : entry('repair', {
            label: t`Declare lost`,
            name,
            confirmation: node,
            text: t`The other nodes rebuild its data and take over its Raft groups. This can’t be undone. If the node may come back, wait: it catches up by itself.`,
            plan: (_, force) => [
              { action: 'declare_node_lost', node, force },
              ['node', 'lost', node, '--yes'],
            ],
          }),
    ],
  };
}

export function removedNodeMenu(node: string) {
  const name = t`removed node ${node}`;
  const forgetting = entry('bin', {
    label: t`Forget`,
    name,
    text: t`It disappears from this list. The machine can only join again as a new node.`,
    plan: () => [{ action: 'forget_node', node }, ['node', 'forget', node]],
  });
  return { name, entries: [forgetting] };
}

export function deviceMenu(subject: Device) {
  const { id: device, weight } = subject;
  const name = t`device ${device}`;
  const confirmation = String(device);
  return {
    name,
    entries: [
      entry('edit', {
        label: t`Set weight`,
        name,
        text: t`Devices get data in proportion to their weights.`,
        field: { label: t`Weight (GiB)`, type: 'number', min: 1, value: weight, required: true },
        plan: (typed) => [
          { action: 'set_weight', device, weight: Number(typed) },
          ['device', 'set-weight', device, typed],
        ],
      }),
      isLeaving(subject)
        ? entry('undo', {
            ...UNDRAIN,
            name,
            plan: () => [{ action: 'undrain_device', device }, ['device', 'undrain', device]],
          })
        : entry('move', {
            ...DRAIN,
            name,
            plan: () => [{ action: 'drain_device', device }, ['device', 'drain', device]],
          }),
      subject.state === 'failed' &&
        entry('device', {
          label: t`Replace`,
          name,
          confirmation,
          text: t`Mount the new disk first. Its data is rebuilt from the other devices.`,
          field: { label: t`Empty folder`, placeholder: t`Unchanged` },
          plan: (path, force) => [
            { action: 'replace_device', device, path: path || null, force },
            ['device', 'replace', device, ...(path ? ['--path', path] : []), '--yes'],
          ],
        }),
      isUnreachable(subject)
        ? entry('repair', {
            label: t`Declare lost`,
            name,
            confirmation,
            text: t`Its data is rebuilt on the other devices. This can’t be undone: a repaired disk joins as a new device.`,
            plan: (_, force) => [
              { action: 'declare_device_lost', device, force },
              ['device', 'lost', device, '--yes'],
            ],
          })
        : entry('bin', {
            ...REMOVE,
            name,
            confirmation,
            plan: (_, force) => [
              { action: 'remove_device', device, force },
              ['device', 'remove', device, '--yes'],
            ],
          }),
    ],
  };
}

export const changingProfile = (datasource: string) =>
  entry('shield', {
    label: t`Change redundancy`,
    name: datasource,
    text: t`Its files are rewritten in the background, and stay available meanwhile.`,
    field: {
      label: t`Profile`,
      hint: t`For example 4+2/zone: four data and two parity shards, each in its own zone.`,
      placeholder: 'auto',
      required: true,
    },
    plan: (profile) => [
      { action: 'set_profile', datasource, profile },
      ['datasource', 'set-profile', datasource, profile],
    ],
  });

export const freezing = (datasource: string, frozen: boolean) =>
  entry(frozen ? 'lock' : 'undo', {
    label: frozen ? t`Freeze` : t`Unfreeze`,
    name: datasource,
    text: frozen
      ? t`Everybody can still read, but nobody can add, change or delete files. Old versions and recycled items still expire.`
      : t`People can change its files again.`,
    plan: () => [
      { action: 'set_frozen', datasource, frozen },
      ['datasource', 'freeze', datasource, ...(frozen ? [] : ['--undo'])],
    ],
  });

export const scrubbing = () =>
  entry('shield', {
    label: t`Check now`,
    name: t`Scrub`,
    text: t`Every shard is read in the background, and damage is repaired.`,
    plan: () => [{ action: 'scrub' }, ['scrub']],
  });

/** Returns the menu of a Raft group. Without a leader, only the command line can change it. */
export function groupMenu(status: Status, subject: Status['groups'][number]) {
  const { name, leader, voters, preferred_leader } = subject;
  const options = Object.fromEntries(voters.map((id) => [id, nameOf(status, id)]));
  const preferred = String(voters.find((id) => id === preferred_leader) ?? '');
  const entries = [
    entry('crown', {
      label: t`Move leadership`,
      name,
      text: t`It takes over within about a minute. If it fails, another voter leads until it is back.`,
      field: { label: t`Leader`, value: preferred, options: { ...options, '': t`Automatic` } },
      plan: (node) => [
        { action: 'set_leader', group: name, node: node || null },
        ['raft', 'set-leader', name, ...(node ? [node] : [])],
      ],
    }),
    entry('move', {
      label: t`Replace a voter`,
      name,
      text: t`The new voter catches up before the old one leaves, so the group stays available.`,
      field: { label: t`Voter`, value: String(voters.at(-1)), options },
      plan: (node) => [
        { action: 'replace_voter', group: name, node },
        ['raft', 'replace-voter', name, node],
      ],
    }),
  ];
  return { name, entries: leader ? entries : [] };
}

/** Returns the menu of one worker, given its reports from all nodes. */
export function workerMenu(reports: Worker[]) {
  const [{ name, unit }] = reports;
  const worker = name;
  return {
    name,
    entries: [
      reports.some(({ state }) => state === 'paused')
        ? entry('right', {
            label: t`Resume`,
            name,
            text: t`It continues where it stopped.`,
            plan: () => [{ action: 'resume_worker', worker }, ['worker', 'resume', name]],
          })
        : entry('pause', {
            label: t`Pause`,
            name,
            text: t`It stops on all nodes until you resume it, also after a restart.`,
            plan: () => [{ action: 'pause_worker', worker }, ['worker', 'pause', name]],
          }),
      entry('clock', {
        label: t`Limit speed`,
        name,
        text: t`The limit applies to each node. Enter 0 for no limit.`,
        field: {
          label: unit === 'bytes' ? t`MB per second` : t`Items per second`,
          type: 'number',
          min: 0,
          placeholder: t`Default`,
        },
        plan(typed) {
          const per_second = typed
            ? Math.round(Number(typed) * (unit === 'bytes' ? 1e6 : 1))
            : null;
          return [
            { action: 'throttle_worker', worker, per_second },
            ['worker', 'throttle', name, typed ? per_second || 'none' : 'default'],
          ];
        },
      }),
    ],
  };
}
