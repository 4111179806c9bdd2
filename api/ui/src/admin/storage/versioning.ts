import { get } from '../../core/api';
import type { Schema } from '../../core/schema';

export type Policy = Schema<'treeVersioningPolicy'>;

export const AFTER_DELETION: Record<string, string> = {
  KeepAll: 'Keep all versions',
  KeepLast: 'Keep the last version',
  KeepNone: 'Keep nothing',
};

export const policyPath = ({ Uuid }: Policy) => `/a/config/versioning/${encodeURIComponent(Uuid)}`;

export const listPolicies = async (signal?: AbortSignal) =>
  (await get<Schema<'restVersioningPolicyCollection'>>('/a/config/versioning', { signal }))
    .Policies;
