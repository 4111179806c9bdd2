// The language of the page. The English text in the source is the key of its translations.
//
// Invariant: the catalogue is loaded before any other module runs, so constants can be translated.
// Changing the language therefore reloads the page.

import { recall, remember } from '../core/storage';
import { PSEUDO_LANGUAGES } from './pseudo';

/** A counted noun has one text for each plural category of the language. */
type Catalogue = Record<string, string | Partial<Record<Intl.LDMLPluralRule, string>>>;

const catalogues = import.meta.glob<Catalogue>('./*.json', { import: 'default' });

export const LANGUAGES = ['en', ...Object.keys(catalogues).map((path) => path.slice(2, -5))];

/** The page of a link tells its frame the language, and hands it the texts that `./` lacks. */
const host = window.frameElement;
const hostTexts = host?.getAttribute('data-texts');

/** `language` holds a choice for this browser, and the two others what the server said last. */
const pick = () =>
  [
    recall('account-language', ''),
    recall('language', ''),
    ...navigator.languages.map((tag) => tag.split('-')[0]),
    recall('default-language', ''),
  ].find((tag) => LANGUAGES.includes(tag) || tag in PSEUDO_LANGUAGES) ?? 'en';

const wanted = host?.getAttribute('lang') ?? pick();
const catalogue: Catalogue | undefined = hostTexts
  ? JSON.parse(hostTexts)
  : await catalogues[`./${wanted}.json`]?.().catch(() => undefined);
const disguise = PSEUDO_LANGUAGES[wanted] ?? String;

export const language = catalogue || wanted in PSEUDO_LANGUAGES ? wanted : 'en';
/** The locale for words: plurals, lists, and the names of languages and weekdays. */
export const locale = language.startsWith('en') ? 'en-GB' : language;
/** The locale for dates and numbers. It is the browser's, whatever the language of the texts. */
export const region = regionOf(navigator.languages) ?? locale;
export const isRightToLeft = /^(ar|fa|he|ur)\b/.test(language);

Object.assign(document.documentElement, { lang: language, dir: isRightToLeft ? 'rtl' : 'ltr' });

/** Returns the first valid tag, or a later one that adds a region to its language. */
function regionOf(tags: readonly string[]) {
  const valid = tags.flatMap((tag) => {
    try {
      return Intl.DateTimeFormat.supportedLocalesOf(tag);
    } catch {
      return [];
    }
  });
  return (
    valid.find((tag) => tag.startsWith(`${valid[0]}-`) && !valid[0].includes('-')) ?? valid.at(0)
  );
}

/** Follows the languages of the account and the organisation. Either may be empty. */
export function setLanguage(account: string, organisation: string) {
  remember('account-language', account);
  remember('default-language', organisation);
  // The pages that the server renders follow this cookie.
  const tag = account || recall('language', '');
  const cookie = `skep_language=${tag}; Path=/; Max-Age=${tag ? 31536000 : 0}; SameSite=Lax`;
  document.cookie = location.protocol === 'https:' ? `__Host-${cookie}; Secure` : cookie;
  if (pick() !== wanted) location.reload();
}

/** Keeps a name or a number from reordering the words around it. */
export const isolated = (text: string) => (isRightToLeft ? `\u2068${text}\u2069` : text);

/** Translates a template. Its key has `{0}`, `{1}`, … in place of the values. */
export function t(parts: TemplateStringsArray, ...values: unknown[]): string {
  const key = parts.reduce((text, part, index) => `${text}{${index - 1}}${part}`);
  const translated = catalogue?.[key];
  const text = typeof translated === 'string' ? translated : disguise(key);
  return text.replace(/\{(\d)\}/g, (_, index) => isolated(String(values[index] ?? '')));
}

let pluralRules: Intl.PluralRules | undefined;

/** Returns the form of a noun that follows this number. Its key is `one|many`. */
export function nounFor(count: number, one: string, many: string) {
  const forms = catalogue?.[`${one}|${many}`];
  if (typeof forms !== 'object') return disguise(count === 1 ? one : many);
  return forms[(pluralRules ??= new Intl.PluralRules(locale)).select(count)] ?? forms.other;
}
