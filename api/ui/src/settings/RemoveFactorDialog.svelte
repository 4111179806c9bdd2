<script lang="ts">
  import { post } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import TextField from '../ui/TextField.svelte';

  let { factor, onclose }: { factor: { Uuid: string; Label: string }; onclose: () => void } =
    $props();
  let password = $state('');

  async function onsubmit() {
    await post('/a/skep/factors/remove', { Uuid: factor.Uuid, Password: password });
    changed();
  }
</script>

<Dialog
  title="Remove {factor.Label}?"
  subtitle="Its codes stop working."
  action="Remove app"
  danger
  {onsubmit}
  {onclose}
>
  <TextField
    label="Current password"
    type="password"
    autocomplete="current-password"
    required
    bind:value={password}
  />
</Dialog>
