// Draws a Word document with docx-preview, and finds out what that has left out.

import { renderAsync } from 'docx-preview';
import { all, first, type MainPart, type Parts } from './parts';

export async function drawDocx(
  bytes: ArrayBuffer,
  parts: Parts,
  { root }: MainPart,
  into: HTMLElement,
) {
  await renderAsync(bytes, into, undefined, {
    renderChanges: true,
    renderAltChunks: false,
    useBase64URL: true,
    experimental: true,
  });
  // Bullets are private characters of fonts that only Windows has.
  for (const style of all(into, 'style'))
    style.textContent = style.textContent.replace(/[\uf020-\uf0ff]/g, '•');
  // The library draws a non-breaking hyphen as nothing, which joins two words.
  for (const hyphen of all(into, 'wbr')) hyphen.replaceWith('\u2011');
  for (const image of into.querySelectorAll('img')) image.alt ||= '';
  for (const link of into.querySelectorAll<HTMLAnchorElement>('a[href]:not([href^="#"])')) {
    if (/^(https?|mailto):/i.test(link.getAttribute('href')!)) link.target = '_blank';
    else link.removeAttribute('href');
  }
  if (first(root, 'chart, relIds, wsp, wgp, object') || parts.has(/\.(emf|wmf|tiff?)$/i))
    parts.omissions.add('drawings');
  if (first(root, 'commentReference')) parts.omissions.add('comments');
  if (first(root, 'altChunk') || !hasAllText(into, root)) parts.omissions.add('text');
}

function hasAllText(drawn: HTMLElement, source: Element) {
  const texts = new Set(['']);
  const walker = document.createTreeWalker(drawn, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) texts.add(walker.currentNode.textContent!.trim());
  return all(source, 't').every(({ textContent }) => texts.has(textContent.trim()));
}
