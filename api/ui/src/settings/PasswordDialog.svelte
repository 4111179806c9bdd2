<script lang="ts">
  import { put } from '../core/api';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import { userPath } from '../people/contacts';
  import Dialog from '../ui/Dialog.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';

  let { onclose }: { onclose: () => void } = $props();

  const form = $state({ OldPassword: '', Password: '' });
  let repeated = $state('');

  async function onsubmit() {
    if (repeated !== form.Password) throw new Error(t`The two new passwords differ`);
    await put(userPath(session.user.login), form, { hasPassword: true });
    location.assign('/login?next=/me/security');
  }
</script>

<Dialog title={t`Change password`} action={t`Change password`} {onsubmit} {onclose}>
  <TextField
    label={t`Current password`}
    type="password"
    autocomplete="current-password"
    required
    bind:value={form.OldPassword}
  />
  <TextField
    label={t`New password`}
    type="password"
    autocomplete="new-password"
    required
    bind:value={form.Password}
  />
  <TextField
    label={t`New password again`}
    type="password"
    autocomplete="new-password"
    required
    bind:value={repeated}
  />
  <Outcome icon="key">{t`You are signed out everywhere, and your tokens stop working.`}</Outcome>
</Dialog>
