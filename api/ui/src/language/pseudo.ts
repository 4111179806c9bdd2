// Two made-up languages without any ASCII letter. They reveal texts that bypass translation, and
// layouts that only fit short or left-to-right words.

const spelledWith = (alphabet: string, text: string) =>
  text.replace(/[a-z]/gi, (letter) => alphabet[parseInt(letter, 36) - 10]);

export const PSEUDO_LANGUAGES: Record<string, (text: string) => string> = {
  'en-XA': (text) => spelledWith('áƀçðéƒĝĥíĵķļɱñóþǫŕšţúṽŵẋýž', text.replace(/[aeiou]/g, '$&$&')),
  'ar-XB': (text) => spelledWith('ابثدعفغهيجكلمنوطقرستحظشخصز', text),
};
