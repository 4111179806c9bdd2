// Downloads a selection whose names do not fit into an address. The browser posts them as a form,
// and streams the answer to its disk.

import { query, request, saveBlob } from '../core/api';
import { ApiError, type RestError } from '../core/errors';
import { currentNode, pause, responds } from '../core/nodes.svelte';
import { openDialog, toast } from '../core/overlays.svelte';
import { t } from '../language/language';
import Failed from '../ui/Failed.svelte';
import { download } from './content';
import { parentOf, pathInTime, type Item } from './item';

/** The size of a selection that is sure to fit into a signed path. */
const ADDRESS_BYTES = 4000;
const PROBE_WAIT_MS = 2000;
let frames = 0;

/** Saves several items of one folder as a zip archive. */
export async function downloadSelection(items: Item[]) {
  const folder = pathInTime({ ...items[0], path: parentOf(items[0].path) });
  const names = items.map(({ name }) => name);
  if (new Blob([JSON.stringify([folder, names])]).size <= ADDRESS_BYTES) return download(items);
  const wanted = { Path: folder, Selection: true };
  const { Url, Ticket } = await query<{ Url: string; Ticket: string }>('/a/skep/content', wanted);
  const fields = { ticket: Ticket, names: names.join('/') };
  toast(t`Preparing the download…`);
  if (await isOwnNodeUp()) return submit(Url, fields);
  // The page's policy lets a form go only to its own node. Another's answer is collected first.
  const answer = await request('POST', Url, {
    body: new URLSearchParams(fields).toString(),
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    onlyReads: true,
  });
  saveBlob(await answer.blob(), 'files.zip');
}

const isOwnNodeUp = async () =>
  currentNode() === location.origin ||
  Promise.race([responds(location.origin), pause(PROBE_WAIT_MS)]);

/** Posts into a hidden frame, which only a refusal loads. Removing it earlier would cancel. */
function submit(action: string, fields: Record<string, string>) {
  const target = `download-${++frames}`;
  const frame = Object.assign(document.createElement('iframe'), { name: target, hidden: true });
  const form = Object.assign(document.createElement('form'), { method: 'post', action, target });
  for (const [name, value] of Object.entries(fields))
    form.append(Object.assign(document.createElement('input'), { type: 'hidden', name, value }));
  frame.onload = () => {
    if (frame.contentDocument?.URL === 'about:blank') return;
    openDialog(Failed, { title: t`The download didn't start`, error: refusalIn(frame) });
    frame.remove();
  };
  document.body.append(frame, form);
  form.submit();
  // Some browsers submit in a later task, and only a form that is still in the page.
  setTimeout(() => form.remove(), 1000);
}

function refusalIn({ contentDocument }: HTMLIFrameElement) {
  try {
    const body = JSON.parse(contentDocument?.querySelector('pre')?.textContent ?? '') as RestError;
    return new ApiError(Number(body.Code), body);
  } catch {
    return new Error(t`The server didn't take this selection. Try again, or select fewer items.`);
  }
}
