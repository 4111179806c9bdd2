import { get } from '../../core/api';
import { openDialog } from '../../core/overlays.svelte';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';
import ChangeDialog from '../ChangeDialog.svelte';
import type { Status } from '../cluster/cluster';

export type Policy = Schema<'treeVersioningPolicy'>;

export const AFTER_DELETION: Record<string, string> = {
  KeepAll: t`Keep all versions`,
  KeepLast: t`Keep the last version`,
  KeepNone: t`Keep nothing`,
};

export const policyPath = ({ Uuid }: Policy) => `/a/config/versioning/${encodeURIComponent(Uuid)}`;

export const listPolicies = async (signal?: AbortSignal) =>
  (await get<Schema<'restVersioningPolicyCollection'>>('/a/config/versioning', { signal }))
    .Policies;

/** Returns the menu entry that stops or continues the removal of a datasource's old versions. */
export function pausingRemoval({ name, pruning_paused: isPaused }: Status['datasources'][number]) {
  const label = isPaused ? t`Resume removing old versions` : t`Stop removing old versions`;
  const StorageConfiguration = { 'skep:pruning_paused': isPaused ? '0' : '1' };
  const run = () =>
    openDialog(ChangeDialog, {
      title: `${label}: ${name}`,
      action: label,
      text: isPaused
        ? t`The versions that its policy doesn’t keep will be removed for good.`
        : t`Until you resume, all its remaining versions stay and take space. Removed versions don’t come back.`,
      calls: [['POST', `/a/config/datasource/${name}`, { StorageConfiguration }]],
    });
  return { label, icon: isPaused ? 'undo' : 'pause', run };
}
