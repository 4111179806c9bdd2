import { query, retrying } from '../core/api';
import { formatDate, formatList, plural } from '../core/format';
import { nowSeconds } from '../core/forms';
import type { Schema } from '../core/schema';
import { t } from '../language/language';
import type { Party } from '../people/contacts';

export type Cell = Schema<'restCell'>;
export type Link = Schema<'restShareLink'>;
export type PublicBucket = Schema<'PublicBucket'>;
export type Member = Party & { canEdit: boolean; isManager?: boolean };

export const isLink = (share: Cell | Link): share is Link => 'LinkHash' in share;
export const addressOf = ({ LinkUrl }: { LinkUrl: string }) =>
  new URL(LinkUrl, location.origin).href;
export const lastName = (path: string) => path.split('/').findLast(Boolean) ?? '';

/** Reads one page. The server ends an answer early if its cells are very large. */
export async function listShares(
  filter: {
    Offset?: number;
    Limit: number;
    ShareType?: string;
    NodeUuid?: string;
    WithAbove?: boolean;
  },
  signal: AbortSignal,
) {
  const { Offset = 0, Limit } = filter;
  const shares: (Cell | Link)[] = [];
  for (;;) {
    const { Resources, Total, PublicBuckets, WorkspaceUuids } = await query<
      Schema<'restListSharedResourcesResponse'>
    >(
      '/a/share/resources',
      { ...filter, Offset: Offset + shares.length, Limit: Limit - shares.length },
      { signal },
    );
    shares.push(...Resources.flatMap<Cell | Link>((row) => row.Link ?? row.Cells ?? []));
    if (Resources.length === 0 || shares.length >= Math.min(Limit, Total - Offset))
      return {
        shares,
        total: Total,
        buckets: Offset ? [] : (PublicBuckets ?? []),
        workspaceIds: WorkspaceUuids,
      };
  }
}

export const membersOf = (cell: Cell): Member[] =>
  Object.values(cell.ACLs).map((row) => ({
    Uuid: row.RoleId,
    Label: row.Label || t`Name hidden`,
    Login: (row.User as { Login: string } | undefined)?.Login,
    Kind: row.External ? 'external' : row.IsUserRole ? 'person' : row.Group ? 'group' : 'team',
    canEdit: row.Actions.some(({ Name }) => Name === 'write'),
    isManager: cell.Managers.includes(row.RoleId),
  }));

export const grantOf = ({ Uuid, canEdit }: Member) => ({
  RoleId: Uuid,
  Actions: (canEdit ? ['read', 'write'] : ['read']).map((Name) => ({ Name, Value: '1' })),
});

export const sizeOf = ({ People }: Cell) =>
  People ? plural(People, 'person', 'people') : t`many people`;

const VERBS: Record<string, string> = {
  Preview: t`view`,
  Download: t`download`,
  Upload: t`upload`,
};

/** Names what the permissions of a link allow. */
export const verbsOf = (permissions: string[]) =>
  Object.keys(VERBS).flatMap((name) => (permissions.includes(name) ? VERBS[name] : []));

/** Describes a share in one line. */
export function summaryOf(share: Cell | Link) {
  const end = Number(share.AccessEnd);
  const expiry =
    end && (end < nowSeconds() ? t`expired ${formatDate(end)}` : t`expires ${formatDate(end)}`);
  const parts = isLink(share)
    ? [
        t`Visitors can ${formatList(verbsOf(share.Permissions))}`,
        share.RestrictToTargetUsers && t`recipients only`,
        share.PasswordRequired && t`password`,
        downloadsOf(share),
      ]
    : [share.Description, sizeOf(share)];
  const ended = share.Resumable?.length && t`its item was replaced or moved`;
  return [ended, ...parts, expiry].filter(Boolean).join(' · ');
}

export const downloadsOf = ({ CurrentDownloads: used, MaxDownloads: most }: Link) =>
  Number(most)
    ? t`${used} of ${plural(Number(most), 'download')} used`
    : plural(Number(used), 'download');

/** Reads a share again. The headers make a change fail if somebody else's comes first. */
export const reread = <T extends Cell | Link>(share: T) =>
  retrying(
    'GET',
    `/a/share/${isLink(share) ? 'link' : 'cell'}/${share.Uuid}`,
    {},
    async (response) => ({
      share: (await response.json()) as T,
      // A proxy that compresses the response marks its ETag as weak.
      headers: { 'if-match': response.headers.get('etag')!.replace('W/', '') },
    }),
  );
