// Resolves the addresses in a Markdown text against the place of its file.

import { encodePath } from '../../core/api';
import { itemUrl } from '../../core/router.svelte';
import { linkUrl, sharedFile } from '../../visitor/link';
import type { Item } from '../item';

/** Returns the path that an address names, unless it is malformed or on another server. */
export function pathAt(address: string, file: Item) {
  // A leading slash means the top of the workspace, and no address leads out of it.
  const [slug, ...below] = file.path.split('/');
  try {
    const { protocol, host, pathname } = new URL(address, `file:///${encodePath(below.join('/'))}`);
    return protocol === 'file:' && !host ? slug + decodeURIComponent(pathname) : undefined;
  } catch {
    return undefined;
  }
}

/** Points each relative link at the page of its item. */
export function resolveLinks(text: HTMLElement, file: Item) {
  // A link with a leading slash is an address of this site, such as `/public/…`.
  for (const link of text.querySelectorAll<HTMLAnchorElement>('a[href]:not([href^="/"])')) {
    const path = pathAt(link.getAttribute('href')!, file)?.replace(/\/$/, '');
    if (path) link.href = sharedFile ? linkUrl({ ...file, path }, 'browse') : itemUrl(path);
  }
}
