<script lang="ts">
  import { encodePath } from '../core/api';
  import { nowSeconds } from '../core/forms';
  import { idAt } from '../core/item-id';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import AmountField from '../ui/AmountField.svelte';
  import Checkbox from '../ui/Checkbox.svelte';
  import CopyBox from '../ui/CopyBox.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import PathField from '../ui/PathField.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import TextField from '../ui/TextField.svelte';
  import Credential from './Credential.svelte';
  import { createSecret, type Secret } from './secrets';

  const ACCESS = { all: t`Everything you can do`, r: t`View one folder`, rw: t`Edit one folder` };
  let { isS3 = false, onclose }: { isS3?: boolean; onclose: () => void } = $props();

  const form = $state({ label: '', access: 'all', path: '', lifetime: 90 * 86_400, slides: false });
  let secret = $state<Secret>();

  async function onsubmit() {
    if (secret) return true;
    const Scopes = form.access === 'all' ? [] : [`node:${await idAt(form.path)}:${form.access}`];
    const expiry = form.slides
      ? { AutoRefresh: form.lifetime }
      : { ExpiresAt: form.lifetime && nowSeconds() + form.lifetime };
    secret = await createSecret({ isS3, Label: form.label, Scopes, ...expiry });
    return false;
  }
</script>

<Dialog
  title={isS3 ? t`New S3 key` : t`New token`}
  action={secret ? t`Done` : isS3 ? t`Create key` : t`Create token`}
  finished={!!secret}
  {onsubmit}
  values={form}
  {onclose}
>
  {#if secret?.accessKey}
    <Credential label={t`Access key`} text={secret.accessKey} />
    <Credential label={t`Secret key`} text={secret.text} />
    <Credential label={t`Endpoint`} text={location.origin} />
    <Outcome icon="key">
      <b class="strong">{t`Copy the secret key now.`}</b>
      {t`It can’t be shown again.`}
    </Outcome>
  {:else if secret}
    <CopyBox label={t`Token`} text={secret.text} />
    <p>{t`For WebDAV, use it as the password of ${session.user.login} at this address:`}</p>
    <CopyBox
      label={t`WebDAV address`}
      text={`${location.origin}/dav/${form.access === 'all' ? '' : encodePath(form.path)}`}
    />
    <p>{t`For scripts, send it in this header:`}</p>
    <CopyBox label={t`Header`} text={`Authorization: Bearer ${secret.text}`} />
    <Outcome icon="key">
      <b class="strong">{t`Copy the token now.`}</b>
      {t`It can’t be shown again.`}
    </Outcome>
  {:else}
    <TextField label={t`Label`} placeholder={t`Laptop backup`} required bind:value={form.label} />
    <div class="two">
      <SelectField label={t`Access`} options={ACCESS} bind:value={form.access} /><AmountField
        label={t`Expires after`}
        unit="days"
        placeholder={t`Never`}
        bind:value={form.lifetime}
      />
    </div>
    {#if form.access !== 'all'}<PathField label={t`Folder`} required bind:value={form.path} />{/if}
    <Checkbox label={t`Count the days from its last use`} bind:checked={form.slides} />
  {/if}
</Dialog>
