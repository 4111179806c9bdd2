// An attachment is an ordinary file of the cell, and a message that consists of its address. It
// therefore needs no rights, quota or collection of its own, and other clients show it as a link.

import { pause } from '../core/api';
import { report } from '../core/overlays.svelte';
import { itemUrl } from '../core/router.svelte';
import { workspaceOf } from '../core/session.svelte';
import { nameOf } from '../files/item';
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
  const [room, address] = [new Room('WORKSPACE', cell), location.origin + itemUrl(path)];
  const close = room.open();
  room.say(isTooLong(address) ? nameOf(path) : address);
  const refusal = () => room.outbox[0]?.error ?? room.error;
  while (room.outbox.length > 0 && !refusal()) await pause(POLL_MS);
  close();
  if (room.outbox.length > 0) throw new Error(refusal());
}

/** Returns the path of the item that a message names. Each node has its own host, so any counts. */
export function attachedPath(text: string) {
  const [, folder, name] = /^https?:\/\/[^\s/]+\/f\/([^\s?]+)\?item=([^\s&]+)$/.exec(text) ?? [];
  if (!name) return;
  try {
    const path = decodeURIComponent(`${folder}/${name}`);
    // With "..", the author could make the reader's browser call any route.
    if (workspaceOf(path) && !path.split('/').includes('..')) return path;
  } catch {
    // A malformed address is shown as text.
  }
}
