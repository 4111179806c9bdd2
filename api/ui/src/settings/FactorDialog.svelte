<script lang="ts">
  import { post, query } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import CopyBox from '../ui/CopyBox.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import QrCode from '../ui/QrCode.svelte';
  import TextField from '../ui/TextField.svelte';

  let { onclose }: { onclose: () => void } = $props();

  const offer = resource((signal) =>
    query<Schema<'FactorOffer'>>('/a/skep/factors/new', {}, { signal }),
  );
  const form = $state({ Label: 'My phone', Code: '', Password: '' });
  let codes = $state<string[]>();

  async function onsubmit() {
    if (codes) return true;
    codes = (
      await post<{ RecoveryCodes: string[] }>('/a/skep/factors', {
        ...form,
        Secret: offer.value!.Secret,
      })
    ).RecoveryCodes;
    changed();
    return false;
  }
</script>

<Dialog
  title={codes ? 'Your recovery codes' : 'Add authenticator app'}
  action={codes ? 'I have saved them' : 'Turn on'}
  disabled={!offer.value}
  finished={!!codes}
  {onsubmit}
  {onclose}
>
  {#if codes}
    <CopyBox label="Recovery codes" text={codes.join('\n')} />
    <Outcome icon="key">
      <b class="strong">These codes are shown only now.</b> Each signs you in once without the app. They
      replace any earlier ones.
    </Outcome>
  {:else}
    <p>Scan this code with your authenticator app, or type the key into it.</p>
    <Loaded resource={offer}>
      {#snippet children({ QrSvg, Secret })}<QrCode svg={QrSvg} /><CopyBox
          label="Key"
          text={Secret}
        />{/snippet}
    </Loaded>
    <div class="three">
      <TextField
        label="Code from the app"
        inputmode="numeric"
        autocomplete="one-time-code"
        required
        bind:value={form.Code}
      />
      <TextField
        label="Current password"
        type="password"
        autocomplete="current-password"
        required
        bind:value={form.Password}
      />
      <TextField label="Device" bind:value={form.Label} />
    </div>
    <Outcome icon="key">
      Afterwards, WebDAV and scripts need a token instead of your password.
    </Outcome>
  {/if}
</Dialog>
