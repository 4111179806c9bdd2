// Downloads any selection. The first script contains this, because its node may fail at any time.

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
/** The length of a query that proxies are sure to pass on. */
const QUERY_BYTES = 7000;
const PROBE_WAIT_MS = 2000;
const ZIP_NAME = 'files.zip';
let frames = 0;

export async function downloadSelection(items: Item[]) {
  if (items.length === 1) return download(items);
  const folders = new Set(items.map(({ path }) => parentOf(path)));
  if (folders.size === 1 && !folders.has('')) return downloadMembers(items);
  toast(t`Preparing the download…`);
  // Only the members of one folder have a signed address, so these archives are collected first.
  for (const some of inArchives(items)) {
    if (some.length === 1) await download(some);
    else
      saveBlob(await (await request('GET', `/a/skep/archive?${queryOf(some)}`)).blob(), ZIP_NAME);
  }
}

const queryOf = (items: Item[]) =>
  String(new URLSearchParams(items.map((item) => ['path', pathInTime(item)])));

/** Divides items among as few archives as have distinct names and a short enough address. */
function inArchives(items: Item[]) {
  const archives: Item[][] = [];
  for (const item of items) {
    const fitting = archives.find(
      (some) =>
        some.every(({ name }) => name !== item.name) &&
        queryOf([...some, item]).length <= QUERY_BYTES,
    );
    if (fitting) fitting.push(item);
    else archives.push([item]);
  }
  return archives;
}

/** Saves items of one folder as a zip archive. Names that fit into no address are posted. */
async function downloadMembers(items: Item[]) {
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
  saveBlob(await answer.blob(), ZIP_NAME);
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
