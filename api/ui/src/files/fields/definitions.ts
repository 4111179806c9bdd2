// The fields that administrators define for items. The API calls them namespaces, and describes
// their types in the format of Pydio Cells.

import { get } from '../../core/api';
import type { Schema } from '../../core/schema';
import type { User } from '../../people/contacts';

export type Namespace = Schema<'idmUserMetaNamespace'>;

export interface Choice {
  key: string;
  value: string;
}

export interface Definition {
  type?: string;
  hide?: boolean;
  data?: string | { items?: Choice[] } | null;
}

export interface FieldDefinition {
  name: string;
  label: string;
  type: string;
  choices: Choice[];
  isHidden: boolean;
  stored: Namespace;
}

export const NAMESPACES_PATH = '/a/user-meta/namespace';
export const FIELD_PREFIX = 'usermeta-';
export const TAGS = 'usermeta-tags';

const PROFILE_ORDER = ['anon', 'shared', 'standard', 'admin'];

/** Returns the fields that the person may see, in their order. Tags have a place of their own. */
export async function listFields(signal: AbortSignal) {
  const { Namespaces } = await get<{ Namespaces: Namespace[] }>(NAMESPACES_PATH, { signal });
  return Namespaces.filter(
    ({ Namespace }) => Namespace.startsWith(FIELD_PREFIX) && Namespace !== TAGS,
  ).map(fieldOf);
}

export const definitionOf = ({ JsonDefinition }: Namespace) =>
  JSON.parse(JsonDefinition || '{}') as Definition;

function fieldOf(stored: Namespace): FieldDefinition {
  const { type = 'json', hide, data } = definitionOf(stored);
  return {
    name: stored.Namespace,
    label: stored.Label || stored.Namespace.slice(FIELD_PREFIX.length),
    type,
    choices: type === 'choice' ? choicesOf(data) : [],
    isHidden: !!hide,
    stored,
  };
}

/** Older definitions have the text `key|label,key|label`. */
function choicesOf(data: Definition['data']): Choice[] {
  const items =
    typeof data === 'string'
      ? data.split(',').map((item) => ({ key: item.split('|')[0], value: item.split('|')[1] }))
      : data?.items;
  return (Array.isArray(items) ? items : [])
    .filter((item) => typeof item?.key === 'string' && item.key)
    .map((item) => ({ ...item, value: String(item.value || item.key) }));
}

/** Returns false if the server would certainly refuse. Only it knows teams and conditions. */
export function mayEdit({ stored }: FieldDefinition, { Uuid, Attributes }: User) {
  const rank = PROFILE_ORDER.indexOf(Attributes.profile);
  const own = [
    '*',
    `user:${Uuid}`,
    ...PROFILE_ORDER.slice(0, rank + 1).map((it) => `profile:${it}`),
  ];
  const rows = stored.Policies.filter(({ Action }) => ['WRITE', 'ANY', 'OWNER'].includes(Action));
  return (
    rows.some(
      ({ Effect, Subject }) =>
        Effect === 'allow' && (own.includes(Subject) || Subject.startsWith('role:')),
    ) &&
    !rows.some(
      ({ Effect, Subject, JsonConditions }) =>
        Effect === 'deny' && own.includes(Subject) && !JsonConditions,
    )
  );
}
