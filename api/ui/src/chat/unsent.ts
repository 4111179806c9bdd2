// Keeps what a person has written in a room while its panel is closed.

import { untrack } from 'svelte';
import { pause } from '../core/api';
import type { Room } from './room.svelte';

const POLL_MS = 500;

/** The texts that have been typed but not sent, by the id of their room. */
export const drafts = new Map<string, string>();

/** The rooms that were left with messages in their outboxes. */
const left = new Map<string, Room>();

/** Opens a room, and returns the function that leaves it. It closes once its messages are sent. */
export function openKeeping(room: Room, id: string) {
  untrack(() => room.outbox.push(...(left.get(id)?.outbox.splice(0) ?? [])));
  left.delete(id);
  const close = room.open();
  async function leave() {
    if (room.outbox.length > 0) left.set(id, room);
    while (room.outbox.some(({ error }) => !error) && !room.error) await pause(POLL_MS);
    close();
  }
  return () => void leave();
}
