// Rebuilds the frame's document for printing, which a sandboxed frame cannot do itself.
//
// Invariant: nothing from the frame is trusted. The copy has only inert elements, loads nothing,
// and keeps its styles in a shadow root below an element that no screen shows.

import type { Drawn, Printout } from './messages';
import paperStyle from './paper.css?raw';

const TAGS =
  /^(article|aside|br|col|colgroup|del|div|footer|h[1-6]|header|img|ins|li|main|ol|p|section|sub|sup|table|tbody|td|th|thead|tr|ul)$/;
const ATTRIBUTES = /^(class|colspan|dir|lang|rowspan)$/;

export async function rebuilt({ content, styles }: Printout) {
  const host = document.createElement('div');
  const root = host.attachShadow({ mode: 'open' });
  root.adoptedStyleSheets = [...styles, paperStyle].map(styleSheetOf);
  root.append(nodeOf(content));
  await Promise.allSettled([...root.querySelectorAll('img')].map((image) => image.decode()));
  return host;
}

function nodeOf(drawn: Drawn): Node | string {
  if (typeof drawn === 'string') return drawn;
  const element = document.createElement(TAGS.test(drawn.tag) ? drawn.tag : 'span');
  for (const [name, value] of Object.entries(drawn.attributes)) {
    if (name === 'style' && !mayLoad(value)) element.style.cssText = value;
    else if (ATTRIBUTES.test(name) || (name === 'src' && value.startsWith('data:')))
      element.setAttribute(name, value);
  }
  for (const child of drawn.children) element.append(nodeOf(child));
  return element;
}

/** A constructed style sheet ignores `@import`. */
function styleSheetOf(text: string) {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(text);
  for (let index = sheet.cssRules.length - 1; index >= 0; index--)
    if (mayLoad(sheet.cssRules[index].cssText)) sheet.deleteRule(index);
  return sheet;
}

/** Returns true if CSS has a function that takes an address, also one with escaped letters. */
function mayLoad(css: string) {
  const plain = css.replace(/\\([\da-f]{1,6})\s*|\\/gi, (_, hex?: string) =>
    hex ? String.fromCharCode(parseInt(hex, 16)) : '',
  );
  return /(url|src|image|image-set)\(/i.test(plain);
}
