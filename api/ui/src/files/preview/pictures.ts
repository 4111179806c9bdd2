// Loads the pictures of a Markdown text from Skep. Other servers must not learn who reads it.

import { t } from '../../language/language';
import { linkUrl, sharedFile } from '../../visitor/link';
import { contentUrl } from '../content';
import type { Item } from '../item';
import { pathAt } from './addresses';

const PICTURES_MAX = 100;

/** Replaces the marks that `markdown.ts` has left, or says that a picture is missing. */
export async function showPictures(text: HTMLElement, file: Item) {
  for (const [index, mark] of text.querySelectorAll<HTMLElement>('span[title]').entries()) {
    const image = index < PICTURES_MAX && (await load(mark.title, file).catch(() => undefined));
    if (image) mark.replaceWith(Object.assign(image, { alt: mark.textContent }));
    else mark.textContent = t`[Picture not shown: ${mark.textContent || mark.title}]`;
  }
}

async function load(address: string, file: Item) {
  const image = new Image();
  const path = pathAt(address, file);
  if (address.startsWith('data:image/')) image.src = address;
  else if (!path) return;
  else {
    const picture = { ...file, path, version: undefined };
    // Each original would take one of a link's downloads.
    image.src = sharedFile?.isLimited ? linkUrl(picture, 'thumbnail') : await contentUrl(picture);
  }
  await image.decode();
  return image;
}
