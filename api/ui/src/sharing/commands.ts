// The actions on a cell or public link, for every menu that offers them.

import { put } from '../core/api';
import type { MenuEntry } from '../core/overlays.svelte';
import { copyText, openDialog } from '../core/overlays.svelte';
import { session } from '../core/session.svelte';
import { t } from '../language/language';
import VisibilityDialog from '../people/VisibilityDialog.svelte';
import { deleteCell, leave, turnOff } from './ending';
import { openLinkDialog } from './link-dialog';
import ShareDialog from './ShareDialog.svelte';
import { addressOf, isLink, reread, type Cell, type Link } from './shares';

export function commandsOf(share: Cell | Link): MenuEntry[] {
  const isMember =
    share.Owner.Uuid !== session.user.id && session.workspaces.some(({ id }) => id === share.Uuid);
  const visibility = share.PoliciesContextEditable && {
    label: t`Visibility`,
    icon: 'eye',
    run: () => showVisibility(share),
  };
  const entries = isLink(share)
    ? [
        share.CanManage &&
          !share.RestrictToTargetUsers && {
            label: t`Copy public link`,
            icon: 'copy',
            run: () => copyText(addressOf(share)),
          },
        share.CanEdit && { label: t`Edit link`, icon: 'edit', run: () => openShare(share) },
        visibility,
        share.CanManage && {
          label: t`Turn off link`,
          icon: 'close',
          danger: true,
          run: () => turnOff(share),
        },
      ]
    : [
        {
          label: share.CanEdit ? t`Edit cell` : t`Members`,
          icon: 'people',
          run: () => openShare(share),
        },
        visibility,
        isMember && { label: t`Leave cell`, icon: 'left', danger: true, run: () => leave(share) },
        share.CanManage && {
          label: t`Delete cell`,
          icon: 'bin',
          danger: true,
          run: () => deleteCell(share),
        },
      ];
  return entries.filter((entry) => entry !== false);
}

export function openShare(share: Cell | Link) {
  if (!isLink(share)) openDialog(ShareDialog, { items: [], cell: share });
  else void openLinkDialog({ link: share });
}

export function showVisibility(share: Cell | Link) {
  openDialog(VisibilityDialog, {
    name: share.Label,
    of: share,
    seen: isLink(share)
      ? t`that the link exists, but not its address`
      : t`the cell’s name and members`,
    edited: isLink(share)
      ? t`its label, dates, password and limits`
      : t`the cell’s name and description, but not its members or files`,
    load: async () => (await reread(share)).share,
    save: (Policies) => put('/a/share/policies', { Uuid: share.Uuid, Policies }),
  });
}
