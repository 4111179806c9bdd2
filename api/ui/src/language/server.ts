// Translates sentences that the server has written. The API speaks only English, so a catalogue
// recognises them by their wording.

import { language } from './language';
import { translator, type Patterns } from './patterns';

type Topic =
  'activity' | 'audit' | 'changes' | 'cluster' | 'codes' | 'refusals' | 'rights' | 'values';

const files = import.meta.glob<Record<Topic, Patterns>>('./server/*.json', { import: 'default' });
// The visitor of a link gets refusals that the server has translated already.
const load = window.frameElement ? undefined : files[`./server/${language}.json`];
const catalogue = await load?.().catch(() => undefined);
const translators: Partial<Record<Topic, ReturnType<typeof translator>>> = {};

const find = (topic: Topic, text: string) =>
  catalogue && (translators[topic] ??= translator(catalogue[topic]))(text);

/** Translates a text. One that the catalogue does not recognise stays in English. */
export const fromServer = (topic: Topic, text: string) => find(topic, text) ?? text;

/** Translates "place: sentence (details)". An unknown refusal is introduced by its code's text. */
export function refusalText(code: string, text: string) {
  if (!catalogue) return text;
  const known = (part: string) => find('refusals', part) ?? find('cluster', part);
  for (const place of [/^.*?: /.exec(text)?.[0] ?? '', '']) {
    const rest = text.slice(place.length);
    const whole = find('refusals', rest);
    if (whole) return place + whole;
    const [, sentence = '', details = ''] = /^(.*?) \((.*)\)$/.exec(rest) ?? [];
    if (known(sentence)) return `${place}${known(sentence)} (${known(details) ?? details})`;
  }
  return known(text) ?? (catalogue.codes[code] ? `${catalogue.codes[code]} (${text})` : text);
}

/** Translates the words between the names of an activity's actor and its object. */
export function activityText(summary: string, actor: string, object: string) {
  const verb = summary.slice(actor.length, summary.length - object.length);
  const pattern = catalogue?.activity[`{0}${verb}{1}`];
  return pattern?.replace(/\{(\d)\}/g, (_, index) => [actor, object][index]) ?? summary;
}
