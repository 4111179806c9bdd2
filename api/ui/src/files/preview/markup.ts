// Turns a user's text into elements. This is the only place where the page parses HTML.
//
// Invariant: the result runs no script, loads nothing, and cannot imitate the page's own controls.

import purify from 'dompurify';
import highlighter from 'highlight.js/lib/core';
import bash from 'highlight.js/lib/languages/bash';
import go from 'highlight.js/lib/languages/go';
import ini from 'highlight.js/lib/languages/ini';
import json from 'highlight.js/lib/languages/json';
import python from 'highlight.js/lib/languages/python';
import rust from 'highlight.js/lib/languages/rust';
import typescript from 'highlight.js/lib/languages/typescript';
import xml from 'highlight.js/lib/languages/xml';
import yaml from 'highlight.js/lib/languages/yaml';

/** Longer texts are not parsed at once, because that would block the page. */
const PARSED_LENGTH_MAX = 200_000;
/** Matches a piece of a long text. It ends with a line, unless that line is too long. */
const PIECE = /[^]{0,20000}(\n|$)|[^]{20000}/gu;
const TAGS =
  'a blockquote br code del em h1 h2 h3 h4 h5 h6 hr li ol p pre span strong ' +
  'table tbody td th thead tr ul';

for (const [name, language] of Object.entries({
  bash,
  go,
  ini,
  json,
  python,
  rust,
  js: typescript,
  xml,
  yaml,
})) {
  highlighter.registerLanguage(name, language);
}

function sanitized(html: string, tags: string, attributes: string) {
  return (
    purify.sanitize(html, {
      ALLOWED_TAGS: tags.split(' '),
      ALLOWED_ATTR: attributes.split(' '),
      RETURN_DOM_FRAGMENT: true,
    }) ?? ''
  );
}

export async function render(text: string, extension: string): Promise<HTMLElement> {
  const isLong = text.length > PARSED_LENGTH_MAX;
  const isMarkdown = !isLong && ['md', 'markdown'].includes(extension);
  const element = document.createElement(isMarkdown ? 'div' : 'pre');
  if (isMarkdown) {
    const { markdown } = await import('./markdown');
    element.append(sanitized(markdown.parse(text, { async: false }), TAGS, 'href title'));
    for (const link of element.querySelectorAll('a'))
      Object.assign(link, { target: '_blank', rel: 'noreferrer' });
  } else if (!highlighter.getLanguage(extension)) element.append(text);
  else if (isLong) element.append(...piecesOf(text, extension));
  else element.append(coloured(text, extension));
  return element;
}

const coloured = (text: string, language: string) =>
  sanitized(highlighter.highlight(text, { language }).value, 'span', 'class');

/** Splits code into blocks, each of which gets its colours when it comes into view. */
function piecesOf(text: string, language: string) {
  const observer = new IntersectionObserver((entries) => {
    for (const { target } of entries.filter(({ isIntersecting }) => isIntersecting)) {
      observer.unobserve(target);
      target.replaceChildren(coloured(target.textContent!, language));
    }
  });
  return text.match(PIECE)!.map((textContent) => {
    const piece = Object.assign(document.createElement('div'), { textContent });
    observer.observe(piece);
    return piece;
  });
}
