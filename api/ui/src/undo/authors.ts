import type { Schema } from '../core/schema';
import { t } from '../language/language';
import { displayNameOf, visitorOf } from '../people/names.svelte';
import { deviceOf } from '../settings/device';

export type Author = Schema<'UndoAuthor'>;

export const nameOf = ({ By, Link, Label }: Author) =>
  Link ? visitorOf(Label) : displayNameOf(By);

/** Names the token or device with which an author has worked. */
export function meansOf({ Kind, Label, Revocable, Credential }: Author) {
  // The start of its id tells a token without a label from the others.
  const label = Label || Credential.slice('token:'.length).slice(0, 8);
  const names: Record<string, string> = {
    Link: t`Public link`,
    Password: t`Apps that use the password`,
    Token: Revocable ? t`Token “${label}”` : t`A token that has ended`,
    Session: Revocable ? deviceOf({ UserAgent: Label, Client: '' }) : t`A session that has ended`,
    Undo: t`An earlier undo`,
  };
  return names[Kind] ?? t`All devices and tokens`;
}
