import { post, query } from '../core/api';
import { changed } from '../core/changes.svelte';
import { report } from '../core/overlays.svelte';
import type { Schema } from '../core/schema';
import { t } from '../language/language';

export async function listWatches(ObjectIds: string[], signal: AbortSignal) {
  return (
    await query<{ subscriptions: Schema<'activitySubscription'>[] }>(
      '/a/activity/subscriptions',
      { ObjectIds },
      { signal },
    )
  ).subscriptions;
}

/** Watches an item for `change`, for `read`, for both or for nothing. */
export const setWatch = (ObjectId: string, Events: string[]) =>
  report(t`Your notifications weren’t changed`, async () => {
    await post('/a/activity/subscribe', { ObjectType: 'NODE', ObjectId, Events });
    changed();
  });
