import type { Schema } from '../../core/schema';

export type Workspace = Schema<'idmWorkspace'>;

export const ACCESS: Record<string, string> = { '': 'No access', r: 'Can view', rw: 'Can edit' };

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
