// The workspaces and shares through which people reach some items, as far as the person may see.

import { nowSeconds } from '../core/forms';
import { session, workspaceOf, type Workspace } from '../core/session.svelte';
import type { Item } from '../files/item';
import { t } from '../language/language';
import { isPublic } from './publishing';
import { isLink, listShares, type Cell, type Link } from './shares';

const ITEMS_MAX = 20;
const SHARES_MAX = 50;

export interface Access {
  workspaces: Workspace[];
  shares: (Cell | Link)[];
  isInPublicBucket: boolean;
  /** True if a link or bucket covers an item that the person may write to, even a hidden one. */
  isPublic: boolean;
  /** False after a failure or above a limit. */
  isComplete: boolean;
}

/** Never fails, because the workspace in an item's path is known in any case. */
export async function accessTo(
  items: Pick<Item, 'id' | 'path'>[],
  signal: AbortSignal,
): Promise<Access> {
  const ids = items.map(({ path }) => workspaceOf(path)?.id);
  const asked = items.filter(({ id }) => id).slice(0, ITEMS_MAX);
  const exposures = Promise.all(
    asked.map(({ path }) => isPublic(path, signal).catch(() => undefined)),
  );
  const answers = await Promise.allSettled(
    asked.map(({ id }) => listShares({ NodeUuid: id, WithAbove: true, Limit: SHARES_MAX }, signal)),
  );
  const arePublic = await exposures;
  const pages = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  ids.push(...pages.flatMap((page) => page.workspaceIds ?? []));
  const shares = pages.flatMap((page) => page.shares);
  return {
    workspaces: session.workspaces.filter(({ id }) => ids.includes(id)),
    shares: [...new Map(shares.map((share) => [share.Uuid, share])).values()],
    isInPublicBucket: pages.some((page) => page.buckets.some(({ Ended }) => !Ended)),
    isPublic: arePublic.includes(true),
    isComplete:
      !arePublic.includes(undefined) &&
      pages.length === items.length &&
      pages.every((page) => page.total <= SHARES_MAX),
  };
}

export function audienceOf({ label, isCell, isPersonal, defaultRights }: Workspace) {
  if (isCell) return t`The members of this cell have access.`;
  if (isPersonal) return t`This is in your personal files.`;
  if (defaultRights === 'rw') return t`All colleagues can edit in ${label}.`;
  if (defaultRights) return t`All colleagues can view ${label}.`;
  return t`Everyone who can open ${label} has access.`;
}

const hasEnded = (share: Cell | Link) =>
  isLink(share) ? share.Ended : (Number(share.AccessEnd) || Infinity) < nowSeconds();

export const hasOpenLink = (access: Access) =>
  (access.isPublic && !access.isInPublicBucket) ||
  access.shares.some((share) => isLink(share) && !hasEnded(share));

/** Describes the access in sentences, the widest first. */
export function describeAccess(access: Access) {
  const isInCell =
    access.workspaces.some(({ isCell }) => isCell) ||
    access.shares.some((share) => !isLink(share) && !hasEnded(share));
  const isShared = isInCell || access.isInPublicBucket || hasOpenLink(access);
  return [
    hasOpenLink(access) && t`A public link gives access.`,
    access.isInPublicBucket && t`This is in a public S3 bucket.`,
    ...access.workspaces
      .filter(({ isCell, isPersonal }) => !isCell && !(isPersonal && isShared))
      .map(audienceOf),
    isInCell && t`The members of a cell have access.`,
    !access.isComplete && t`Not all shares could be checked.`,
  ]
    .filter(Boolean)
    .join(' ');
}

/** Returns true if a share contains the items only through a folder above them. */
export const isAbove = (share: Cell | Link, ids: string[]) =>
  !share.RootNodes.some(({ Uuid }) => ids.includes(Uuid));
