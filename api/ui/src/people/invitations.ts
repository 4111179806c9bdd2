// Invitations are mails with a link at which a new person chooses their password.

import { get, post } from '../core/api';

export const invitePath = (login: string) => `/a/skep/user/${encodeURIComponent(login)}/invite`;
export const sendInvitation = (login: string) => post(invitePath(login), {});

export const isMailOn = async (signal: AbortSignal) =>
  (await get<{ validMailer: boolean }>('/a/frontend/bootconf', { signal })).validMailer;
