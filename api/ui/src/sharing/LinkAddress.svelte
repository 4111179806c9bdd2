<script lang="ts">
  import { get, request } from '../core/api';
  import { copyText, openDialog } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Problem from '../ui/Problem.svelte';
  import QrCode from '../ui/QrCode.svelte';
  import MailLinkDialog from './MailLinkDialog.svelte';
  import Recipients from './Recipients.svelte';
  import { addressOf, type Link } from './shares';

  let { link, isFolder }: { link: Link; isFolder: boolean } = $props();

  let showsCode = $state(false);
  const server = resource((signal) =>
    get<{ validMailer: boolean }>('/a/frontend/bootconf', { signal }),
  );
  const code = resource(async (signal) =>
    showsCode
      ? (await request('GET', `/a/skep/share/link/${link.Uuid}/qr`, { signal })).text()
      : '',
  );
</script>

<div class="line">
  {#if link.RestrictToTargetUsers}<p class="grow soft">
      {t`Send each recipient their own link.`}
    </p>{:else}
    <input
      class="input grow"
      readonly
      aria-label={t`Public link`}
      value={addressOf(link)}
      onfocus={(event) => event.currentTarget.select()}
    />
    <button class="btn" type="button" onclick={() => copyText(addressOf(link))}>
      <Icon name="copy" />{t`Copy`}
    </button>
    {#if 'share' in navigator}<IconButton
        icon="share"
        label={t`Share with an app`}
        onclick={() => navigator.share({ url: addressOf(link) }).catch(() => {})}
      />{/if}
    <IconButton
      icon="qr"
      label={t`Show QR code`}
      aria-pressed={showsCode}
      onclick={() => (showsCode = !showsCode)}
    />
  {/if}
  {#if server.value?.validMailer}<IconButton
      icon="mail"
      label={t`Send by email`}
      onclick={() => openDialog(MailLinkDialog, { link, isFolder })}
    />{/if}
</div>
<Problem error={code.error} retry={code.refresh} />
{#if code.value && !link.RestrictToTargetUsers}<QrCode svg={code.value} />{/if}
<Recipients {link} />
