// Translates finished sentences by patterns. In a pattern, `{0}` stands for a name or a number,
// which is kept, and `[0]` for a phrase, which is translated too. They are numbered from the left.

export type Patterns = Record<string, string>;

const PLACEHOLDER = /[{[](\d)[}\]]/g;
/** Longer texts are not translated, because matching takes more than linear time. */
const LENGTH_MAX = 500;

/** Returns a function that translates a text, or returns undefined if no pattern matches. */
export function translator(patterns: Patterns) {
  const rules = Object.entries(patterns)
    .map(([key, translated]) => {
      const words = key.split(/[{[]\d[}\]]/);
      const source = words.map((part) => part.replace(/[^\w ]/g, '\\$&')).join('(.+?)');
      return { shape: new RegExp(`^${source}$`), translated, weight: words.join('').length };
    })
    .sort((a, b) => b.weight - a.weight);

  return function translate(text: string): string | undefined {
    if (text.length > LENGTH_MAX) return;
    for (const { shape, translated } of rules) {
      const values = shape.exec(text)?.slice(1);
      if (values)
        return translated.replace(
          PLACEHOLDER,
          (mark, index) => (mark[0] === '[' && translate(values[index])) || values[index],
        );
    }
  };
}
