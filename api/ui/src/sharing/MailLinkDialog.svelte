<script lang="ts">
  import { post } from '../core/api';
  import { plural } from '../core/format';
  import { toast } from '../core/overlays.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Field from '../ui/Field.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';
  import type { Link } from './shares';

  let { link, isFolder, onclose }: { link: Link; isFolder: boolean; onclose: () => void } =
    $props();

  let addresses = $state('');
  let message = $state('');

  async function onsubmit() {
    const To = addresses.split(',').map((address) => ({ Address: address.trim() }));
    await post('/a/mailer/send', {
      TemplateId: isFolder ? 'PublicFolder' : 'PublicFile',
      To,
      TemplateData: { ShareUuid: link.Uuid, Message: message },
    });
    toast(`The link is on its way to ${plural(To.length, 'person', 'people')}`);
  }
</script>

<Dialog title="Send the link to {link.Label}" action="Send email" {onsubmit} {onclose}>
  <TextField
    label="To"
    type="email"
    multiple
    required
    hint="Separate addresses with commas."
    bind:value={addresses}
  />
  <Field label="Message"><textarea class="input" rows="3" bind:value={message}></textarea></Field>
  {#if link.PasswordRequired}<Outcome icon="lock">
      The email doesn’t contain the password.
    </Outcome>{/if}
</Dialog>
