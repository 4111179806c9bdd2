// The Markdown parser. Its output must pass through the sanitiser in `markup.ts`.

import { Marked } from 'marked';

const escaped = ({ text }: { text: string }) => text.replaceAll('<', '&lt;');
/** Leaves a mark for `pictures.ts`, which decides what may be loaded. */
const image = (picture: { href: string; text: string }) =>
  `<span title="${picture.href.replaceAll('"', '%22')}">${escaped(picture)}</span>`;

export const markdown = new Marked({
  renderer: { html: escaped, image, checkbox: ({ checked }) => (checked ? '☑ ' : '☐ ') },
});
