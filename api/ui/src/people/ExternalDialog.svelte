<script lang="ts">
  import { get, post, put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { randomPassword } from '../core/forms';
  import { report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { t } from '../language/language';
  import CopyBox from '../ui/CopyBox.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';
  import { userPath } from './contacts';

  let { onclose }: { onclose: () => void } = $props();

  const server = resource((signal) =>
    get<{ validMailer: boolean }>('/a/frontend/bootconf', { signal }),
  );
  const password = randomPassword();
  const form = $state({ login: '', displayName: '', email: '' });
  const isInvited = $derived(server.value?.validMailer && form.email !== '');

  async function onsubmit() {
    const { login, ...attributes } = form;
    await put(userPath(login), {
      CreateOnly: true,
      Password: isInvited ? undefined : password,
      Attributes: { ...attributes, profile: 'shared' },
    });
    changed();
    if (isInvited)
      await report(t`The invitation wasn’t sent`, () =>
        post(`/a/skep/user/${encodeURIComponent(login)}/invite`, {}),
      );
  }
</script>

<Dialog
  title={t`New external contact`}
  action={t`Create contact`}
  {onsubmit}
  values={form}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={form.displayName} />
  <div class="two">
    <TextField label={t`Username`} required bind:value={form.login} />
    <TextField label={t`Email`} type="email" bind:value={form.email} />
  </div>
  {#if isInvited}<p>{t`They get an invitation by email and choose their own password.`}</p>
  {:else}<p>{t`Give them this password. They replace it when they first sign in.`}</p>
    <CopyBox label={t`First password`} text={password} />{/if}
  <Outcome icon="eye">
    <b class="strong">{t`This doesn’t give them access to any files.`}</b>
    {t`Add them to a cell next.`}
  </Outcome>
</Dialog>
