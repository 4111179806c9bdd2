// An attachment is an ordinary file of the cell, and a message that consists of a link to its id.
// It therefore needs no rights, quota or collection of its own, and other clients show the link.

import { pause } from '../core/api';
import { report } from '../core/overlays.svelte';
import { workspaceOf } from '../core/session.svelte';
import { nameOf } from '../files/item';
import { stat } from '../files/listing';
import { t } from '../language/language';
import { Destination } from '../upload/destination';
import { uploads } from '../upload/queue.svelte';
import { isTooLong, Room } from './room.svelte';

const POLL_MS = 100;
let announcing = Promise.resolve();

/** Uploads files beside any that have their names, and announces each one when it has arrived. */
export function attach(files: Iterable<File>, { cell, folder }: { cell: string; folder: string }) {
  function onDone(path: string) {
    const title = t`${nameOf(path)} was uploaded, but isn’t shown in the chat`;
    announcing = announcing.then(() => report(title, () => announce(cell, path)));
  }
  const destination = new Destination(folder);
  for (const file of files)
    uploads.add(file, destination, file.name, { needsFreeName: true, onDone });
}

/** Opens the room again, because an upload can outlast the chat's panel. */
async function announce(cell: string, path: string) {
  const { id } = await stat(path);
  const room = new Room('WORKSPACE', cell);
  const close = room.open();
  const link = (shown: string) => `${location.origin}/item/${id}?path=${encodeURIComponent(shown)}`;
  room.say(link(isTooLong(link(path)) ? nameOf(path) : path));
  const refusal = () => room.outbox[0]?.error ?? room.error;
  while (room.outbox.length > 0 && !refusal()) await pause(POLL_MS);
  close();
  if (room.outbox.length > 0) throw new Error(refusal());
}

/** The file that a message names. Messages of earlier releases have a path and no id. */
export interface Attached {
  id?: string;
  /** The path that the file had when it was sent. */
  path: string;
}

/** Returns the attachment of a message. Each node has its own host, so any counts. */
export function attachedTo(text: string): Attached | undefined {
  const [, id, folder, name] =
    /^https?:\/\/[^\s/]+\/(?:item\/([\w-]+)\?path|f\/([^\s?]+)\?item)=([^\s&]+)$/.exec(text) ?? [];
  if (!name) return;
  try {
    const path = decodeURIComponent(id ? name : `${folder}/${name}`);
    // With "..", the author could make the reader's browser call any route.
    if ((id || workspaceOf(path)) && !path.split('/').includes('..')) return { id, path };
  } catch {
    // A malformed address is shown as text.
  }
}
