<script lang="ts">
  import { post, query } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import CopyBox from '../ui/CopyBox.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import QrCode from '../ui/QrCode.svelte';
  import TextField from '../ui/TextField.svelte';

  let { hasPassword, onclose }: { hasPassword: boolean; onclose: () => void } = $props();

  const offer = resource((signal) =>
    query<Schema<'FactorOffer'>>('/a/skep/factors/new', {}, { signal }),
  );
  const form = $state({ Label: t`My phone`, Code: '', Password: '' });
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
  title={codes ? t`Your recovery codes` : t`Add authenticator app`}
  action={codes ? t`I have saved them` : t`Turn on`}
  disabled={!offer.value}
  finished={!!codes}
  {onsubmit}
  {onclose}
>
  {#if codes}
    <CopyBox label={t`Recovery codes`} text={codes.join('\n')} />
    <Outcome icon="key">
      <b class="strong">{t`These codes are shown only now.`}</b>
      {t`Each signs you in once without the app. They replace any earlier ones.`}
    </Outcome>
  {:else}
    <p>{t`Scan this code with your authenticator app, or type the key into it.`}</p>
    <Loaded resource={offer}>
      {#snippet children({ QrSvg, Secret })}<QrCode svg={QrSvg} /><CopyBox
          label={t`Key`}
          text={Secret}
        />{/snippet}
    </Loaded>
    <div class={hasPassword ? 'three' : 'two'}>
      <TextField
        label={t`Code from the app`}
        inputmode="numeric"
        autocomplete="one-time-code"
        required
        bind:value={form.Code}
      />
      {#if hasPassword}<TextField
          label={t`Current password`}
          type="password"
          autocomplete="current-password"
          required
          bind:value={form.Password}
        />{/if}
      <TextField label={t`Device`} bind:value={form.Label} />
    </div>
    <Outcome icon="key">
      {t`Afterwards, WebDAV and scripts need a token instead of your password.`}
    </Outcome>
  {/if}
</Dialog>
