import { query, request, saveUrl } from '../core/api';
import { currentNode } from '../core/nodes.svelte';
import type { Schema } from '../core/schema';
import { parentOf, pathInTime, type Item } from './item';

export const TEXT_BYTES_MAX = 1 << 20;

async function sign(item: Item, options: object = {}) {
  const wanted = { Path: pathInTime(item), VersionId: item.version, ...options };
  return (await query<{ Url: string }>('/a/skep/content', wanted)).Url;
}

/** Returns an address of the item's content that works for some minutes without a header. */
export async function contentUrl(item: Item, options?: object) {
  const path = await sign(item, options);
  return currentNode() + path;
}

/** Saves a file, or a zip archive of items from one folder. */
export async function download(items: Item[]) {
  const [first] = items;
  const url =
    items.length > 1
      ? contentUrl(
          { ...first, path: parentOf(first.path) },
          { Archive: items.map(({ name }) => name) },
        )
      : contentUrl(first, first.isFolder ? { Archive: [] } : { Download: true });
  saveUrl(await url, '');
}

export async function readBytes(item: Item, bytesMax: number, signal: AbortSignal, from = 0) {
  const headers = item.size > 0 ? { range: `bytes=${from}-${from + bytesMax - 1}` } : undefined;
  return (await request('GET', await sign(item), { headers, signal })).arrayBuffer();
}

export const readStream = async (item: Item, signal: AbortSignal) =>
  (await request('GET', await sign(item), { signal })).body!;

export type FileText = Schema<'skepFileText'>;

/** Has the server decode the beginning of a file. It detects the encoding unless one is given. */
export const decodeFile = (item: Item, signal?: AbortSignal, Encoding = '') =>
  query<FileText>(
    '/a/skep/text',
    { Path: pathInTime(item), VersionId: item.version, Encoding },
    { signal },
  );

/** Returns the beginning of a file, or `null` if it is not text. */
export async function readText(item: Item, signal: AbortSignal) {
  const { IsText, Text } = await decodeFile(item, signal);
  return IsText ? Text : null;
}
