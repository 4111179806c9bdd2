<script lang="ts">
  import { put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { t } from '../language/language';
  import { userPath, type User } from '../people/contacts';
  import Checkbox from '../ui/Checkbox.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import TextField from '../ui/TextField.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  const { displayName = '', email = '' } = user.Attributes;
  const form = $state({ displayName, email });
  let getsMail = $state(user.Attributes['skep:notice_mails'] !== 'off');
  const readonly = !!user.Attributes['skep:connector'];
  let password = $state('');

  async function onsubmit() {
    const Attributes = { ...form, 'skep:notice_mails': getsMail ? '' : 'off' };
    const body = { Attributes, OldPassword: password };
    await put(userPath(user.Login), body, { hasPassword: !!password });
    changed();
  }
</script>

<Dialog title={t`Edit profile`} action={t`Save profile`} {onsubmit} {onclose}>
  <TextField label={t`Name`} autocomplete="name" {readonly} bind:value={form.displayName} />
  <TextField
    label={t`Email`}
    type="email"
    autocomplete="email"
    {readonly}
    hint={readonly ? t`Your organisation manages your name and email address.` : undefined}
    bind:value={form.email}
  />
  {#if form.email !== email}<TextField
      label={t`Current password`}
      type="password"
      autocomplete="current-password"
      required
      hint={t`Password resets go to this address, so changing it needs your password.`}
      bind:value={password}
    />{/if}
  <Checkbox label={t`Email me unread notifications`} bind:checked={getsMail} />
</Dialog>
