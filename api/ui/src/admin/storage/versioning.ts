import { get } from '../../core/api';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';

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
