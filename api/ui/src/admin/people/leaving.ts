// The calls and the words of a hand-over.

import { formatBytes, plural } from '../../core/format';
import { openDialog, toast } from '../../core/overlays.svelte';
import type { Schema } from '../../core/schema';
import EndedSharesDialog from './EndedSharesDialog.svelte';

export type Fates = Pick<
  Schema<'skepHandOverResponse'>,
  'Kept' | 'Ended' | 'SyncedBy' | 'HeirPolicies' | 'Narrowed'
>;

/** `who` is a login, or the id of a deleted person. */
export const handOverPath = (who: string) => `/a/skep/user/${encodeURIComponent(who)}/hand-over`;

/** Adds up personal folders. */
export function sizeOf(homes: { Files: number | string; Bytes: number | string }[]) {
  const files = homes.reduce((sum, home) => sum + Number(home.Files), 0);
  const bytes = homes.reduce((sum, home) => sum + Number(home.Bytes), 0);
  return `${plural(files, 'file')}, ${formatBytes(bytes)}`;
}

/**
 * Reports a finished hand-over. The answer to a repeated request lacks the shares that an earlier
 * attempt has dealt with, so those come from the preview.
 */
export function reportHandOver(title: string, answer: Partial<Fates>, preview?: Fates) {
  const { Kept = [], Ended = [] } = answer;
  const answered = new Set([...Kept, ...Ended].map(({ Uuid }) => Uuid));
  const shares = [...Ended, ...(preview?.Ended ?? []).filter(({ Uuid }) => !answered.has(Uuid))];
  if (shares.length) openDialog(EndedSharesDialog, { title, shares });
  else toast(title);
}
