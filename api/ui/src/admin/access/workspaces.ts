import type { Schema } from '../../core/schema';
import { session } from '../../core/session.svelte';
import { folded } from '../../files/order';
import { t } from '../../language/language';

export type Workspace = Schema<'idmWorkspace'>;

export const ACCESS: Record<string, string> = { '': t`No access`, r: t`Can view`, rw: t`Can edit` };

/** Returns the values of an entry's rows by their actions, such as `read` and `policy`. */
export const valuesOf = (rows: Schema<'idmACL'>[]) =>
  Object.fromEntries(rows.map(({ Action }) => [Action.Name, Action.Value]));

/** Returns the rights that an entry's rows give, as a key of `ACCESS` or as `w`. */
export function rightsOf(rows: Schema<'idmACL'>[]) {
  const { read, write } = valuesOf(rows);
  return (read === '1' ? 'r' : '') + (write === '1' ? 'w' : '');
}

/** Names the rights of all colleagues. In personal files, nobody reaches another person's. */
export const defaultAccessIn = (workspace?: Workspace): Record<string, string> =>
  session.workspaces.some(({ id, isPersonal }) => isPersonal && id === workspace?.UUID)
    ? { ...ACCESS, r: t`Each their own, view only`, rw: t`Each their own` }
    : ACCESS;

export const workspacePath = (slug: string) => `/a/workspace/${encodeURIComponent(slug)}`;

export function settingsOf(workspace?: Workspace) {
  const {
    DEFAULT_RIGHTS = '',
    QUOTA = 0,
    SKIP_RECYCLE = false,
  } = JSON.parse(workspace?.Attributes || '{}');
  return {
    DEFAULT_RIGHTS: String(DEFAULT_RIGHTS),
    QUOTA: Number(QUOTA),
    SKIP_RECYCLE: Boolean(SKIP_RECYCLE),
  };
}

/** The Latin letters that are not a plain letter with an accent. */
const SPELLINGS: Record<string, string> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ð: 'd',
  þ: 'th',
  ı: 'i',
};

/** Suggests the address for a workspace's name. */
export function slugOf(label: string) {
  const plain = [...folded(label)].map((letter) => SPELLINGS[letter] ?? letter).join('');
  return plain.match(/[a-z0-9]+/g)?.join('-') ?? '';
}
