// The Markdown parser. Its output must pass through the sanitiser in `markup.ts`.

import { Marked } from 'marked';

const escaped = ({ text }: { text: string }) => text.replaceAll('<', '&lt;');
export const markdown = new Marked({
  renderer: { html: escaped, image: escaped, checkbox: ({ checked }) => (checked ? '☑ ' : '☐ ') },
});
