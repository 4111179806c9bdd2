// Counts the unread messages of all cells. Joining their rooms also shows the person as online.
//
// The server knows how far each chat was read, and tells all of the person's browsers. Each also
// keeps a copy, which changes without a delay. Writing a message counts as having read the earlier
// ones.

import { openSocket } from '../core/live.svelte';
import { session } from '../core/session.svelte';
import { recall, remember } from '../core/storage';
import type { Message } from './room.svelte';

const ROOMS_PER_SOCKET = 16;
const ROOMS_MAX = 64;
const COUNTED_MAX = 100;
const REJOIN_MS = 30_000;

/** The positions of unread messages, by cell and message. They are microseconds, so numbers fit. */
const unread = $state<Record<string, Record<string, number>>>({});

const markKey = (cell: string) => `read.${session.user.id}.${cell}`;
const readUpTo = (cell: string) => recall(markKey(cell), 0);

export const unreadIn = (cell: string) => Object.keys(unread[cell] ?? {}).length;

export function markRead(cell: string, position: number) {
  if (position > readUpTo(cell)) remember(markKey(cell), position);
  for (const [id, at] of Object.entries(unread[cell] ?? {}))
    if (at <= position) delete unread[cell][id];
}

// Another tab may have read a chat.
addEventListener('storage', () =>
  Object.keys(unread).forEach((cell) => markRead(cell, readUpTo(cell))),
);

/** Follows the chats of the person's cells while the calling component lives. */
export function followUnread() {
  // A text, so that an equal list does not reconnect.
  const ids = $derived(session.workspaces.flatMap(({ id, hasChat }) => (hasChat ? id : [])).join());
  $effect(() => {
    const cells = ids.split(',').filter(Boolean).slice(0, ROOMS_MAX);
    const stops: (() => void)[] = [];
    while (cells.length > 0) stops.push(follow(cells.splice(0, ROOMS_PER_SOCKET)));
    return () => stops.forEach((stop) => stop());
  });
}

function follow(cells: string[]) {
  const failed = new Set<string>();
  const join = (cell: string): boolean =>
    socket.send({
      '@type': 'JOIN',
      Room: { Type: 'WORKSPACE', RoomTypeObject: cell },
      WithReads: true,
    });
  const socket = openSocket('/ws/chat', {
    onOpen: () => cells.forEach(join),
    onMessage(frame) {
      const { '@type': type, Room, RoomUuid, Message } = frame;
      if (type === 'ROOM_UPDATE') {
        failed.delete(Room.Uuid);
        unread[Room.Uuid] = {};
        markRead(Room.Uuid, Number(frame.ReadUntil));
        if (Number(frame.Position) > readUpTo(Room.Uuid)) socket.send({ '@type': 'HISTORY', Room });
      } else if (type === 'READ') markRead(RoomUuid, Number(frame.Position));
      else if (type === 'DELETE_MSG') delete unread[Message.RoomUuid][Message.Uuid];
      else if (type === 'error' && RoomUuid) failed.add(RoomUuid);
      else if (!type) count(RoomUuid, frame);
    },
  });
  const timer = setInterval(() => failed.forEach(join), REJOIN_MS);
  return () => {
    clearInterval(timer);
    socket.close();
  };
}

function count(cell: string, { Uuid, Position, Info }: Message) {
  const position = Number(Position);
  if (Info.AuthorUuid === session.user.id) markRead(cell, position);
  else if (position > readUpTo(cell) && unreadIn(cell) < COUNTED_MAX) unread[cell][Uuid] = position;
}
