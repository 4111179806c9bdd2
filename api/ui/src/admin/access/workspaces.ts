import type { Schema } from '../../core/schema';
import { t } from '../../language/language';

export type Workspace = Schema<'idmWorkspace'>;

export const ACCESS: Record<string, string> = { '': t`No access`, r: t`Can view`, rw: t`Can edit` };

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
