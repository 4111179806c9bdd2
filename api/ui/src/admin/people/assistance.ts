// The menu entries for a person that administrators and the help desk share.

import { post } from '../../core/api';
import { openDialog, toast, type MenuEntry } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import { partyOf, type User } from '../../people/contacts';
import { skep } from '../calls';
import ChangeDialog from '../ChangeDialog.svelte';
import { asking } from '../menu';
import { DISABLED, locksOf } from './accounts';

export const signingOut = (user: User) =>
  asking({
    label: t`Sign out everywhere`,
    icon: 'key',
    name: partyOf(user).Label,
    text: t`This also signs out their phone apps and sync clients, and revokes their tokens. They can sign in again. Keys for S3 stay.`,
    call: ['DELETE', `/a/skep/sessions?${new URLSearchParams({ user: user.Login })}`],
    command: skep('user', 'sign-out', user.Login),
  });

/** Returns true if a link for choosing a password can be mailed to the person. */
export const canBeMailed = (user: User) =>
  !!user.Attributes.email &&
  !user.Attributes['skep:email_unconfirmed'] &&
  !user.Attributes['skep:connector'] &&
  !locksOf(user).includes(DISABLED);

export function mailing(user: User, link: 'invite' | 'reset-password'): MenuEntry {
  const path = `/a/skep/user/${encodeURIComponent(user.Login)}/${link}`;
  const action = link === 'invite' ? t`Send an invitation` : t`Send a password reset`;
  const { email } = user.Attributes;
  return {
    label: `${action}…`,
    icon: 'mail',
    run: () =>
      openDialog(ChangeDialog, {
        title: `${action}: ${partyOf(user).Label}`,
        action,
        text: t`A link for choosing a password goes to ${email}.`,
        calls: [['POST', path, {}]],
        async onsubmit() {
          await post(path, {});
          toast(t`The link is on its way to ${email}`);
        },
      }),
  };
}
