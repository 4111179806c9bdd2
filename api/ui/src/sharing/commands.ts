// The actions on a cell or public link, for every menu that offers them.

import { del, post, put } from '../core/api';
import { changed } from '../core/changes.svelte';
import type { MenuEntry } from '../core/overlays.svelte';
import { copyText, openDialog } from '../core/overlays.svelte';
import { navigate, route } from '../core/router.svelte';
import { session } from '../core/session.svelte';
import { t } from '../language/language';
import VisibilityDialog from '../people/VisibilityDialog.svelte';
import Confirm from '../ui/Confirm.svelte';
import LinkDialog from './LinkDialog.svelte';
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
        share.CanManage && { label: t`Edit link`, icon: 'edit', run: () => openShare(share) },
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
  else if (share.CanManage) openDialog(LinkDialog, { link: share });
  else showVisibility(share);
}

function showVisibility(share: Cell | Link) {
  openDialog(VisibilityDialog, {
    name: share.Label,
    of: share,
    seen: isLink(share)
      ? t`that the link exists, but not its address`
      : t`the cell’s name and members`,
    load: async () => (await reread(share)).share,
    save: (Policies) => put('/a/share/policies', { Uuid: share.Uuid, Policies }),
  });
}

const turnOff = (link: Link) =>
  end(
    link,
    t`Turn off link`,
    t`The address stops working at once. The files stay where they are.`,
    () => del(`/a/share/link/${link.Uuid}`),
  );

const deleteCell = (cell: Cell) =>
  end(
    cell,
    t`Delete cell`,
    t`Its members lose access and its chat is deleted. The files stay where they are.`,
    () => del(`/a/share/cell/${cell.Uuid}`),
  );

const leave = (cell: Cell) =>
  end(cell, t`Leave cell`, t`You lose access until ${cell.Owner.Label} invites you again.`, () =>
    post(`/a/skep/share/cell/${cell.Uuid}/leave`, {}),
  );

function end(share: Cell | Link, action: string, text: string, send: () => Promise<unknown>) {
  openDialog(Confirm, {
    title: t`${action} “${share.Label}”?`,
    text,
    action,
    danger: true,
    async onsubmit() {
      await send();
      if (route.parts[1] === share.Slug) navigate('/f');
      changed();
    },
  });
}
