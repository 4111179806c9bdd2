<script lang="ts">
  import { put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { randomPassword } from '../core/forms';
  import { report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { t } from '../language/language';
  import CopyBox from '../ui/CopyBox.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import LanguageField from '../ui/LanguageField.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';
  import { LANGUAGE_ATTRIBUTE, partyOf, userPath, type Party, type User } from './contacts';
  import { isMailOn, sendInvitation } from './invitations';
  import { loginFor, type TypedAddress } from './typed-address';

  interface Props {
    /** The address that was typed into a cell's dialog. */
    address?: TypedAddress;
    oncreated?: (contact: Party) => void;
    onclose: () => void;
  }
  let { address, oncreated, onclose }: Props = $props();

  const mail = resource(isMailOn);
  const password = randomPassword();
  const form = $state({
    login: loginFor(address?.email ?? ''),
    displayName: address?.name ?? '',
    email: address?.email ?? '',
    [LANGUAGE_ATTRIBUTE]: '',
  });
  const isInvited = $derived(mail.value && form.email !== '');

  async function onsubmit() {
    const { login, ...attributes } = form;
    const created = await put<User>(userPath(login), {
      CreateOnly: true,
      Password: isInvited ? undefined : password,
      Attributes: { ...attributes, profile: 'shared' },
    });
    changed();
    if (isInvited) await report(t`The invitation wasn’t sent`, () => sendInvitation(login));
    oncreated?.(partyOf(created));
  }
</script>

<Dialog
  title={t`New external contact`}
  action={t`Create contact`}
  disabled={mail.loading}
  {onsubmit}
  values={form}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={form.displayName} />
  <div class="two">
    <TextField label={t`Username`} required bind:value={form.login} />
    <TextField label={t`Email`} type="email" bind:value={form.email} />
  </div>
  {#if mail.value}<LanguageField
      label={t`Language of emails`}
      none={t`Automatic`}
      bind:value={form[LANGUAGE_ATTRIBUTE]}
    />{/if}
  {#if isInvited}<p>{t`They get an invitation by email and choose their own password.`}</p>
  {:else if !mail.loading}<p>
      {#if mail.value === false}{t`Email is off, so no invitation can be sent yet.`}{/if}
      {t`Give them this password. They replace it when they first sign in.`}
    </p>
    <CopyBox label={t`First password`} text={password} />{/if}
  <Outcome icon="eye">
    <b class="strong">{t`This doesn’t give them access to any files.`}</b>
    {address ? t`They get access when you save the cell.` : t`Add them to a cell next.`}
  </Outcome>
</Dialog>
