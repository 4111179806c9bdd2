// Fetches files for the visitor of a public link. An item's path then begins with the link's
// address, in place of a workspace.

import { encodePath } from '../core/api';
import { ApiError } from '../core/errors';
import type { Item } from '../files/item';

/** What the link's page says about the file that it shows. */
interface SharedFile {
  address: string;
  /** The path below the link, which is empty in a link to one file. */
  path: string;
  name: string;
  size: number;
  namesakes: string[];
  mayDownload: boolean;
  isLimited: boolean;
  /** The CSS variables of the organisation's colour. */
  shades?: Record<string, string>;
}

type ReaderQuery = { as: 'bytes' | 'text' | 'picture'; encoding?: string; page?: string };

const described = window.frameElement?.getAttribute('data-file');

/** This is set only inside the frame of a link's page. */
export const sharedFile = described ? (JSON.parse(described) as SharedFile) : undefined;

export const linkUrl = (item: Item, action: string) =>
  `/public/${encodePath(item.path).replace(/^[^/]*/, `$&/${action}`)}`;

export const readerUrl = (item: Item, query: ReaderQuery) =>
  `${linkUrl(item, 'view')}?${new URLSearchParams(query)}`;

export async function fetchShared(item: Item, query: ReaderQuery, options: RequestInit) {
  const response = await fetch(readerUrl(item, query), options);
  if (!response.ok) throw await ApiError.of(response);
  return response;
}

/** Presses the button of the link's page, which can also show a refusal. */
export const downloadShared = () =>
  parent.document.querySelector<HTMLElement>('header .btn')?.click();
