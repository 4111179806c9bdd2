// The editor ends every line with "\n". A saved file gets its own line ends back.

import { compareLines } from '../preview/difference';

const LINE_END = /\r\n?|\n/g;

export const withPlainEnds = (text: string) => text.replace(LINE_END, '\n');

/** Unchanged lines keep their ends, even in a mixed file. The others get its most common one. */
export function withEndsOf(original: string, edited: string) {
  const ends = [...(original.match(LINE_END) ?? [])];
  const count = (end: string) => ends.filter((other) => other === end).length;
  const [usual] = ['\n', '\r\n', '\r'].sort((one, other) => count(other) - count(one));
  if (count(usual) === ends.length) return edited.replaceAll('\n', usual);
  const pieces = [];
  let line = 0;
  for (const { kind, text } of compareLines(withPlainEnds(original), edited, Infinity)) {
    if (kind !== 'removed') pieces.push(text, (kind === 'same' && ends[line]) || usual);
    if (kind !== 'added') line++;
  }
  return pieces.slice(0, -1).join('');
}
