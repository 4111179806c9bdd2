<script lang="ts">
  import { put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { t } from '../language/language';
  import { userPath, type User } from '../people/contacts';
  import Dialog from '../ui/Dialog.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  const { email = '' } = user.Attributes;
  let password = $state('');

  async function onsubmit() {
    await put(
      userPath(user.Login),
      { ConfirmEmail: email, OldPassword: password },
      { hasPassword: true },
    );
    changed();
  }
</script>

<Dialog title={t`Confirm address`} action={t`Confirm address`} {onsubmit} {onclose}>
  <p class="anywhere"><strong>{email}</strong></p>
  <Outcome icon="key">
    {t`The person who added you chose this address. Once it is confirmed, whoever reads its mail can reset your password.`}
  </Outcome>
  <TextField
    label={t`Current password`}
    type="password"
    autocomplete="current-password"
    required
    bind:value={password}
  />
</Dialog>
