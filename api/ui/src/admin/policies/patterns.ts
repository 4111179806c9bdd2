// Converts between the regular expression of a condition and the words that a form shows.

export interface Words {
  /** One of the words is a part of the text, or is the whole text, or `text` is an expression. */
  mode: 'part' | 'whole' | 'expression';
  /** The words, with commas between them. */
  text: string;
  matchesCase: boolean;
}

const IGNORE_CASE = '(?i)';

export const escaped = (word: string) => word.replace(/[\\^$.|?*+()[\]{}]/g, '\\$&');

export function patternOf({ mode, text, matchesCase }: Words) {
  const words = text
    .normalize()
    .split(',')
    .map((word) => word.trim())
    .filter(Boolean);
  const any = words.map(escaped).join('|');
  const body = mode === 'expression' ? text : any && mode === 'whole' ? `^(${any})$` : any;
  // The flag alone would match everything, whereas the server refuses an empty pattern.
  return body && !matchesCase ? IGNORE_CASE + body : body;
}

/** Returns words only if they give exactly this pattern again. */
export function wordsOf(pattern: string): Words {
  const matchesCase = !pattern.startsWith(IGNORE_CASE);
  const body = matchesCase ? pattern : pattern.slice(IGNORE_CASE.length);
  const whole = /^\^\((.*)\)\$$/.exec(body)?.[1];
  const text = (whole ?? body).replace(/\\(.)|\|/g, (_, sign?: string) => sign ?? ', ');
  const words: Words = { mode: whole ? 'whole' : 'part', text, matchesCase };
  return patternOf(words) === pattern ? words : { mode: 'expression', text: body, matchesCase };
}
