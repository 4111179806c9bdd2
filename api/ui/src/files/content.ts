import { encodePath, query, request, saveUrl, type RequestOptions } from '../core/api';
import { currentNode } from '../core/nodes.svelte';
import type { Schema } from '../core/schema';
import { downloadShared, fetchShared, readerUrl, sharedFile } from '../visitor/link';
import { parentOf, pathInTime, type Item } from './item';
import { needsRendering, PREVIEW_PIXELS } from './pictures';

export const TEXT_BYTES_MAX = 1 << 20;

/** False for the visitor of a link that only shows its files. */
export const mayDownload = sharedFile?.mayDownload ?? true;

async function sign(item: Item, options: object = {}) {
  const wanted = { Path: pathInTime(item), VersionId: item.version, ...options };
  return (await query<{ Url: string }>('/a/skep/content', wanted)).Url;
}

/** Returns an address of the item's content that works for some minutes without a header. */
export async function contentUrl(item: Item, options?: object) {
  if (sharedFile) return readerUrl(item, { as: 'bytes' });
  const path = await sign(item, options);
  return currentNode() + path;
}

/** Saves a file, or a zip archive of items from one folder. */
export async function download(items: Item[]) {
  if (sharedFile) return downloadShared();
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

const fetchBytes = async (item: Item, options: Pick<RequestOptions, 'headers' | 'signal'>) =>
  sharedFile
    ? fetchShared(item, { as: 'bytes' }, options)
    : request('GET', await sign(item), options);

export async function readBytes(item: Item, bytesMax: number, signal: AbortSignal, from = 0) {
  const headers = item.size > 0 ? { range: `bytes=${from}-${from + bytesMax - 1}` } : undefined;
  return (await fetchBytes(item, { headers, signal })).arrayBuffer();
}

export const readStream = async (item: Item, signal: AbortSignal) =>
  (await fetchBytes(item, { signal })).body!;

function fetchThumbnail(item: Item, pixels: number, signal: AbortSignal, page?: number) {
  if (sharedFile) return fetchShared(item, { as: 'picture', page: `${page ?? 1}` }, { signal });
  const version = item.version ? `versionId=${item.version}` : `v=${item.etag}`;
  const path = `/a/skep/thumbnail/${encodePath(pathInTime(item))}?size=${pixels}&${version}`;
  return request('GET', page ? `${path}&page=${page}` : path, { signal });
}

export const readThumbnail = async (item: Item, pixels: number, signal: AbortSignal) =>
  (await fetchThumbnail(item, pixels, signal)).blob();

/**
 * Returns an address of a page in a form that browsers show. It works until the signal aborts.
 * `pages` is 0 unless the server has counted them.
 */
export async function readPage(item: Item, page: number, signal: AbortSignal) {
  if (!needsRendering(item.name)) return { src: await contentUrl(item), page, pages: 0 };
  const response = await fetchThumbnail(item, PREVIEW_PIXELS, signal, page);
  const src = URL.createObjectURL(await response.blob());
  signal.addEventListener('abort', () => URL.revokeObjectURL(src));
  return { src, page, pages: Number(response.headers.get('x-page-count')) };
}

export const mediaUrl = async (item: Item, signal: AbortSignal) =>
  (await readPage(item, 1, signal)).src;

export type FileText = Schema<'skepFileText'>;

/** Has the server decode the beginning of a file. It detects the encoding unless one is given. */
export const decodeFile = async (item: Item, signal?: AbortSignal, Encoding = '') =>
  sharedFile
    ? ((
        await fetchShared(item, { as: 'text', encoding: Encoding }, { signal })
      ).json() as Promise<FileText>)
    : query<FileText>(
        '/a/skep/text',
        { Path: pathInTime(item), VersionId: item.version, Encoding },
        { signal },
      );

/** Returns the beginning of a file, or `null` if it is not text. */
export async function readText(item: Item, signal: AbortSignal) {
  const { IsText, Text } = await decodeFile(item, signal);
  return IsText ? Text : null;
}
