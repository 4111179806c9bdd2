import type { Schema } from '../../core/schema';
import { t } from '../../language/language';

export type Webhook = Schema<'WebhookSummary'>;

export const WEBHOOKS_PATH = '/a/skep/webhooks';

export const KINDS: Record<Schema<'WebhookChangeKind'>, string> = {
  create: t`New items`,
  update: t`New contents`,
  move: t`Moves`,
  delete: t`Deletions`,
  metadata: t`Tags, times and locks`,
};
