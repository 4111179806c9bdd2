// Ends a public link, a cell or a membership, after asking.

import { del, post } from '../core/api';
import { changed } from '../core/changes.svelte';
import { openDialog } from '../core/overlays.svelte';
import { navigate, route } from '../core/router.svelte';
import { t } from '../language/language';
import Confirm from '../ui/Confirm.svelte';
import type { Cell, Link } from './shares';

type Named = Pick<Link, 'Uuid' | 'Label' | 'Slug'>;

export const turnOff = (link: Named, onEnded?: () => void) =>
  end(
    link,
    t`Turn off link`,
    t`The address stops working at once. The files stay where they are.`,
    () => del(`/a/share/link/${link.Uuid}`),
    onEnded,
  );

export const deleteCell = (cell: Named) =>
  end(
    cell,
    t`Delete cell`,
    t`Its members lose access and its chat is deleted. The files stay where they are.`,
    () => del(`/a/share/cell/${cell.Uuid}`),
  );

export const leave = (cell: Cell) =>
  end(cell, t`Leave cell`, t`You lose access until ${cell.Owner.Label} invites you again.`, () =>
    post(`/a/skep/share/cell/${cell.Uuid}/leave`, {}),
  );

/** `onEnded` runs once the question has closed, so that it can move the focus. */
function end(
  share: Named,
  action: string,
  text: string,
  send: () => Promise<unknown>,
  onEnded?: () => void,
) {
  let hasEnded = false;
  openDialog(
    Confirm,
    {
      title: t`${action} “${share.Label}”?`,
      text,
      action,
      danger: true,
      async onsubmit() {
        await send();
        hasEnded = true;
        if (route.parts[1] === share.Slug) navigate('/f');
        changed();
      },
    },
    () => hasEnded && onEnded?.(),
  );
}
