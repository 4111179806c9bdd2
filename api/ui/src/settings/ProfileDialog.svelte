<script lang="ts">
  import { put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { userPath, type User } from '../people/contacts';
  import Dialog from '../ui/Dialog.svelte';
  import TextField from '../ui/TextField.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  const { displayName = '', email = '' } = user.Attributes;
  const form = $state({ displayName, email });
  let password = $state('');

  async function onsubmit() {
    await put(userPath(user.Login), { Attributes: form, OldPassword: password });
    changed();
  }
</script>

<Dialog title="Edit profile" action="Save profile" {onsubmit} {onclose}>
  <TextField label="Name" autocomplete="name" bind:value={form.displayName} />
  <TextField label="Email" type="email" autocomplete="email" bind:value={form.email} />
  {#if form.email !== email}<TextField
      label="Current password"
      type="password"
      autocomplete="current-password"
      required
      hint="Password resets go to this address, so changing it needs your password."
      bind:value={password}
    />{/if}
</Dialog>
