<script lang="ts">
  import { post } from '../core/api';
  import { plural } from '../core/format';
  import { toast } from '../core/overlays.svelte';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import Field from '../ui/Field.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';
  import type { Link } from './shares';

  let { link, isFolder, onclose }: { link: Link; isFolder: boolean; onclose: () => void } =
    $props();

  let addresses = $state(
    Object.keys(link.TargetUsers ?? {})
      .filter((name) => name.includes('@'))
      .join(','),
  );
  let message = $state('');

  async function onsubmit() {
    const To = addresses.split(',').map((address) => ({ Address: address.trim() }));
    await post('/a/mailer/send', {
      TemplateId: isFolder ? 'PublicFolder' : 'PublicFile',
      To,
      TemplateData: { ShareUuid: link.Uuid, Message: message },
    });
    toast(t`The link is on its way to ${plural(To.length, 'person', 'people')}`);
  }
</script>

<Dialog
  title={t`Send the link to ${link.Label}`}
  action={t`Send email`}
  {onsubmit}
  values={[addresses, message]}
  {onclose}
>
  <TextField
    label={t`To`}
    type="email"
    multiple
    required
    hint={t`Separate addresses with commas.`}
    bind:value={addresses}
  />
  <Field label={t`Message`}>
    <textarea class="input" rows="3" bind:value={message}></textarea>
  </Field>
  {#if link.PasswordRequired}<Outcome icon="lock">
      {t`The email doesn’t contain the password.`}
    </Outcome>{/if}
</Dialog>
