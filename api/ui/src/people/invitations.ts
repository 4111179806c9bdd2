// Invitations are mails with a link at which a new person chooses their password.

import { get, post } from '../core/api';
import { changed } from '../core/changes.svelte';
import { formatDay } from '../core/format';
import { toast } from '../core/overlays.svelte';
import { t } from '../language/language';
import { userPath, type User } from './contacts';

const LIFETIME_SECONDS = 7 * 24 * 3600;

export const invitePath = (login: string) => `/a/skep/user/${encodeURIComponent(login)}/invite`;
export const sendInvitation = (login: string) => post(invitePath(login), {});

export const isMailOn = async (signal: AbortSignal) =>
  (await get<{ validMailer: boolean }>('/a/frontend/bootconf', { signal })).validMailer;

/** Describes the invitation to a person's present address, unless it was accepted or revoked. */
export function invitationOf({ Attributes }: User) {
  const sentAt = Number(Attributes['skep:invited_at']);
  if (!sentAt) return;
  const isValid = Date.now() / 1000 < sentAt + LIFETIME_SECONDS;
  const day = formatDay(sentAt);
  return { isValid, text: isValid ? t`Invited on ${day}` : t`Invited on ${day}, expired` };
}

/** The server invites the new address of somebody who was invited. This says whether it has. */
export async function tellIfInvitedAgain(was: User, saved: User) {
  const { email } = saved.Attributes;
  if (!invitationOf(was) || !email || email === was.Attributes.email) return;
  // The answer to the change is older than the invitation.
  const latest = await get<User>(userPath(saved.Login));
  changed();
  toast(
    invitationOf(latest)
      ? t`A new invitation is on the way to ${email}`
      : t`The old invitation no longer works. Send a new one.`,
  );
}
