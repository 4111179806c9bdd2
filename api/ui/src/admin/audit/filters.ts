// Turns what an administrator types or clicks into the terms of a search.

import { get, query } from '../../core/api';
import { idAt, typedPath } from '../../core/item-id';
import type { Schema } from '../../core/schema';
import { RECYCLE_BIN } from '../../files/item';
import { folded } from '../../files/order';
import { ACTIONS } from './actions';
import { FIELDS, PROTOCOLS, type AuditEvent } from './search.svelte';

export type FilterField = keyof typeof FIELDS;
export type Filters = Partial<Record<FilterField, Filter>>;

export interface Filter {
  label: string;
  terms: string;
}

/** The fields whose values are chosen from a list. */
export const CHOICES: Partial<Record<FilterField, Record<string, string>>> = {
  Action: ACTIONS,
  Protocol: PROTOCOLS,
};

const PEOPLE_MAX = 9;
/** A query has at most 64 terms, which the text, the person and the item share. */
const ALTERNATIVES_MAX = 24;

/** Returns a filter that one of the values must pass. */
export function anyOf(field: string, values: string[], label = values[0]): Filter {
  const distinct = [...new Set(values)].filter(Boolean).slice(0, ALTERNATIVES_MAX);
  return { label, terms: distinct.map((value) => `${field}:${JSON.stringify(value)}`).join(' ') };
}

/** Reads the filters that `paramsOf` has put into an address. */
export function filtersIn(params: URLSearchParams) {
  const user = params.get('user');
  const filters: Filters = user ? { UserName: anyOf('UserName', [user]) } : {};
  for (const field of Object.keys(FIELDS) as FilterField[]) {
    const terms = params.get(`${field}.terms`);
    if (terms) filters[field] = { label: params.get(field) ?? terms, terms };
  }
  return filters;
}

export const paramsOf = (filters: Filters) =>
  new URLSearchParams(
    Object.entries(filters).flatMap(([field, { label, terms }]) => [
      [field, label],
      [`${field}.terms`, terms],
    ]),
  );

export async function filterOf(
  field: FilterField,
  typed: string,
  shown: AuditEvent[] = [],
): Promise<Filter> {
  if (field === 'Msg') return textLike(typed, shown);
  if (field === 'UserName') return personNamed(typed);
  if (field === 'NodePath') return itemNamed(typed);
  // Who looks for a deletion cannot know whether it went through the bin.
  if (field === 'Action')
    return anyOf(field, [typed, typed === 'recycle' ? 'delete' : ''], ACTIONS[typed]);
  if (field === 'Protocol') return anyOf(field, [typed], PROTOCOLS[typed]);
  return anyOf(field, [field === 'UserAgent' ? `*${typed}*` : typed], typed);
}

const contactsLike = (typed: string) =>
  get<Schema<'ContactsPage'>>(`/a/skep/contacts?kind=all&search=${encodeURIComponent(typed)}`);

/** The log has ids and the API's words, so this also looks for those that are shown as the text. */
async function textLike(typed: string, shown: AuditEvent[]) {
  const wanted = folded(typed);
  const keysLike = (names: Record<string, string | undefined>) =>
    Object.keys(names).filter((key) => folded(names[key] ?? '').includes(wanted));
  const { Contacts } = await contactsLike(typed);
  const ids = new Set([
    ...shown.flatMap(({ names }) => keysLike(names)),
    ...Contacts.map(({ Uuid }) => Uuid),
  ]);
  const spellings = [...ids].filter(Boolean).flatMap((id) => [id, id.replaceAll('-', '')]);
  const actions = keysLike(ACTIONS).filter((action) => !action.includes(wanted));
  return anyOf('Msg', [typed, ...actions.slice(0, ALTERNATIVES_MAX / 2), ...spellings], typed);
}

/** The label names those who were found, so that nobody takes them for all who might match. */
async function personNamed(typed: string) {
  const { Contacts } = await contactsLike(typed);
  if (Contacts.some(({ Login }) => Login === typed)) return anyOf('UserName', [typed]);
  const people = Contacts.filter(({ Login }) => Login).slice(0, PEOPLE_MAX);
  const label = people.map(({ Label }) => Label).join(', ') || typed;
  return anyOf('UserName', [typed, ...people.map(({ Login }) => Login)], label);
}

/** Matches the path, and by id the items that have or had it, under whatever path they were used. */
async function itemNamed(typed: string) {
  const path = typed.includes('/') || typed.includes(' › ') ? typedPath(typed) : typed;
  const Query = anyOf('NodePath', [path, `*/${path}`]).terms;
  const [id, { Logs }] = await Promise.all([
    path.includes('/') ? idHereOrInBin(path) : '',
    query<Schema<'restLogMessageCollection'>>('/a/log/audit', { Query }),
  ]);
  return anyOf(
    'Item',
    [`*${path}*`, `${typedPath(typed)}/*`, id, ...Logs.map(({ NodeUuid }) => NodeUuid)],
    typed,
  );
}

/** Returns the id of the item at a path, also if it has gone to the bin with a folder above it. */
async function idHereOrInBin(path: string) {
  const [slug, ...names] = path.split('/');
  const inBin = names.map((_, index) => [slug, RECYCLE_BIN, ...names.slice(index)].join('/'));
  for (const place of [path, ...inBin.slice(0, -1)]) {
    const id = await idAt(place).catch(() => '');
    if (id) return id;
  }
  return '';
}
