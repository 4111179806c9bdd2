<script lang="ts">
  import { put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import TextField from '../ui/TextField.svelte';
  import { userPath, type Contact, type User } from './contacts';
  import { tellIfInvitedAgain } from './invitations';

  interface Props {
    contact: Contact;
    /** The account, if the viewer looks after it. */
    account?: User;
    onclose: () => void;
  }
  let { contact, account, onclose }: Props = $props();

  let displayName = $state(contact.Label);
  let email = $state(contact.Email);

  async function onsubmit() {
    const Attributes = {
      ...(displayName !== contact.Label && { displayName }),
      ...(email !== contact.Email && { email }),
    };
    const saved = await put<User>(userPath(contact.Login), { Uuid: contact.Uuid, Attributes });
    if (account) await tellIfInvitedAgain(account, saved);
    changed();
  }
</script>

<Dialog title={t`Edit contact`} action={t`Save contact`} {onsubmit} {onclose}>
  <TextField label={t`Name`} required bind:value={displayName} />
  {#if contact.Mine || session.user.admin}
    <TextField
      label={t`Email`}
      type="email"
      hint={session.user.admin ? undefined : t`You can change it until they first sign in.`}
      bind:value={email}
    />
  {/if}
</Dialog>
