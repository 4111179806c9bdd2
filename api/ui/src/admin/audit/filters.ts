// Turns what an administrator types or clicks into the terms of a search.

import { get, query } from '../../core/api';
import { idAt, typedPath } from '../../core/item-id';
import type { Schema } from '../../core/schema';
import { PROTOCOLS, type FIELDS } from './search.svelte';
import { actionNamed } from './wording';

export type FilterField = keyof typeof FIELDS;
export type Filters = Partial<Record<FilterField, Filter>>;

export interface Filter {
  label: string;
  terms: string;
}

const ALTERNATIVES_MAX = 10;

/** Returns a filter that one of the values must pass. */
export function anyOf(field: string, values: string[], label = values[0]): Filter {
  const distinct = [...new Set(values)].filter(Boolean).slice(0, ALTERNATIVES_MAX);
  return { label, terms: distinct.map((value) => `${field}:${JSON.stringify(value)}`).join(' ') };
}

export async function filterOf(field: FilterField, typed: string): Promise<Filter> {
  if (field === 'UserName') return personNamed(typed);
  if (field === 'NodePath') return itemNamed(typed);
  if (field === 'Action') return anyOf(field, actionNamed(typed), typed);
  if (field === 'Protocol') return anyOf(field, [typed], PROTOCOLS[typed]);
  return anyOf(field, [field === 'UserAgent' ? `*${typed}*` : typed], typed);
}

/** The label names those who were found, so that nobody takes them for all who might match. */
async function personNamed(typed: string) {
  const { Contacts } = await get<Schema<'ContactsPage'>>(
    `/a/skep/contacts?kind=all&search=${encodeURIComponent(typed)}`,
  );
  if (Contacts.some(({ Login }) => Login === typed)) return anyOf('UserName', [typed]);
  const people = Contacts.filter(({ Login }) => Login).slice(0, ALTERNATIVES_MAX - 1);
  const label = people.map(({ Label }) => Label).join(', ') || typed;
  return anyOf('UserName', [typed, ...people.map(({ Login }) => Login)], label);
}

/** Matches the path, and by id the items that have or had it, under whatever path they were used. */
async function itemNamed(typed: string) {
  const path = typed.includes('/') || typed.includes(' › ') ? typedPath(typed) : typed;
  const Query = anyOf('NodePath', [path, `*/${path}`]).terms;
  const [id, { Logs }] = await Promise.all([
    path.includes('/') ? idAt(path).catch(() => '') : '',
    query<Schema<'restLogMessageCollection'>>('/a/log/audit', { Query }),
  ]);
  return anyOf(
    'Item',
    [`*${path}*`, `${typedPath(typed)}/*`, id, ...Logs.map(({ NodeUuid }) => NodeUuid)],
    typed,
  );
}
