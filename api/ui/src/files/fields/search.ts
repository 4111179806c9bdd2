// Searches by fields. The server finds the values of one field, and its search for words knows no
// fields, so the page combines their answers.

import { hasCode, query } from '../../core/api';
import { debounced } from '../../core/forms';
import type { Schema } from '../../core/schema';
import { workspaceOf } from '../../core/session.svelte';
import { t } from '../../language/language';
import { extensionOf, isWithin, itemOfNode, type Item, type TreeNode } from '../item';
import { BY_NAME, sorted } from '../order';
import { ANY_VALUE, boundsOf, testOf } from './conditions';
import { listFields, type FieldDefinition } from './definitions';
import { hasRange, jsonOf, optionsOf, textOf } from './values';

/** The conditions of the search for words. */
export interface NodeQuery {
  FreeString?: string;
  Tags?: string;
  Author?: string;
  PathPrefix?: string[];
  Type?: string;
  Extension?: string;
  MinDate?: number;
  MaxDate?: number;
  MinSize?: string;
}

interface Values {
  Metadatas: { JsonValue: string; ResolvedNode: TreeNode }[];
}

const PAGE_SIZE = 200;
/** The server pages no further through the results of words. */
const COMPARED_MAX = 1000;

export async function searchByFields(
  conditions: [name: string, condition: string][],
  others: NodeQuery,
  signal: AbortSignal,
): Promise<{ items: Item[]; gaps: string[] }> {
  const fields = await listFields(signal);
  const found = await Promise.all(
    conditions.map(([name, condition]) => {
      const field = fields.find((it) => it.name === name && it.stored.Indexable);
      if (!field) throw new Error(t`A field in this search can’t be searched any more.`);
      return findByField(field, condition, signal);
    }),
  );
  const gaps = found.flatMap(({ gap }) => gap ?? []);
  const idsOfEach = found.map(({ items }) => new Set(items.map(({ id }) => id)));
  const hits = found[0].items.filter(
    (item) => idsOfEach.every((ids) => ids.has(item.id)) && meets(item, others),
  );

  const place = others.PathPrefix?.[0] ?? '';
  const hasWords = !!(others.FreeString?.trim() || others.Tags || others.Author);
  const items = hasWords ? [] : hits.filter(({ path }) => !place || isWithin(path, place));
  // An item has one path here, but may also be in the place under another, above all in a cell.
  const unsure = hits.filter(
    ({ path }) => hasWords || (place && workspaceOf(path) !== workspaceOf(place)),
  );
  if (unsure.length) {
    const confirmed = await alsoFound(unsure, others, signal);
    items.push(...confirmed.items);
    if (confirmed.isCut && (hasWords || workspaceOf(place)?.isCell))
      gaps.push(t`Some items may be missing. Add a word, or search in one folder.`);
  }
  return { items: hasWords ? items : sorted(items, BY_NAME), gaps };
}

async function findByField(field: FieldDefinition, condition: string, signal: AbortSignal) {
  const ask = (JsonValue: string) =>
    debounced<Values>('/a/user-meta/search', { Namespace: field.name, JsonValue }, signal);
  const { from, to } = boundsOf(condition);
  const isOneValue = condition !== ANY_VALUE && (!hasRange(field) || from === to);
  const exact = isOneValue ? jsonOf(field, condition) : '';
  let gap: string | undefined;
  // Stars may be stored as numbers or as texts, but other fixed values have one form.
  const hasOneForm = !!optionsOf(field) && field.type !== 'stars_rate';
  const { Metadatas } = await ask(hasOneForm ? exact : '').catch((error: unknown) => {
    if (!hasCode(error, 'too-large')) throw error;
    if (!exact || hasOneForm)
      throw new Error(t`Too many items have “${field.label}”. Search for one rarer value.`);
    gap = t`So many items have “${field.label}” that only this exact value is found.`;
    return ask(exact);
  });
  const test = testOf(field, condition);
  const wanted = Metadatas.filter(({ JsonValue }) => test(textOf(field, JsonValue)));
  return { items: wanted.map(({ ResolvedNode }) => itemOfNode(ResolvedNode)), gap };
}

const meets = (item: Item, { Type, Extension, MinDate, MaxDate, MinSize }: NodeQuery) =>
  (!Type || item.isFolder) &&
  (!Extension || (!item.isFolder && Extension.split(',').includes(extensionOf(item)))) &&
  (!MinSize || (!item.isFolder && item.size >= Number(MinSize))) &&
  (!MinDate || item.modified >= MinDate) &&
  (!MaxDate || item.modified <= MaxDate);

/** Returns those of the items that the search for words finds too, under the paths that it has. */
async function alsoFound(unsure: Item[], others: NodeQuery, signal: AbortSignal) {
  const ids = new Set(unsure.map(({ id }) => id));
  // Newer items would only use up the pages, and the server needs more than a place.
  const Query = { ...others, MaxDate: unsure.reduce((last, it) => Math.max(last, it.modified), 1) };
  const items: Item[] = [];
  let isIncomplete = false;
  for (let From = 0; From < COMPARED_MAX; From += PAGE_SIZE) {
    const { Results, Incomplete } = await query<Schema<'restSearchResults'>>(
      '/a/search/nodes',
      { Query, From, Size: PAGE_SIZE },
      { signal },
    );
    isIncomplete ||= Incomplete;
    items.push(...Results.map(itemOfNode).filter(({ id }) => ids.delete(id)));
    if (!ids.size) return { items, isCut: false };
    if (Results.length < PAGE_SIZE) return { items, isCut: isIncomplete };
  }
  return { items, isCut: true };
}
