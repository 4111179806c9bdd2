<script lang="ts">
  import { post } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import TextField from '../ui/TextField.svelte';

  let {
    factor,
    hasPassword,
    onclose,
  }: { hasPassword: boolean; factor: { Uuid: string; Label: string }; onclose: () => void } =
    $props();
  let password = $state('');

  async function onsubmit() {
    await post('/a/skep/factors/remove', { Uuid: factor.Uuid, Password: password });
    changed();
  }
</script>

<Dialog
  title={t`Remove ${factor.Label}?`}
  subtitle={t`Its codes stop working.`}
  action={t`Remove app`}
  danger
  {onsubmit}
  {onclose}
>
  {#if hasPassword}<TextField
      label={t`Current password`}
      type="password"
      autocomplete="current-password"
      required
      bind:value={password}
    />{/if}
</Dialog>
