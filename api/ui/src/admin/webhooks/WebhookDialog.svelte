<script lang="ts">
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Dialog from '../../ui/Dialog.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import PathField from '../../ui/PathField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { send, skep, type Call } from '../calls';
  import Command from '../Command.svelte';
  import { KINDS, WEBHOOKS_PATH, type Webhook } from './webhooks';

  let { onclose }: { onclose: () => void } = $props();

  const form = $state({
    Url: '',
    Folder: '',
    Login: session.user.login,
    Kinds: Object.keys(KINDS),
  });
  const calls = $derived<Call[]>([['POST', WEBHOOKS_PATH, form]]);
  const flags = $derived(['--folder', form.Folder, '--as', form.Login]);
  let made = $state.raw<Webhook>();

  async function onsubmit() {
    if (made) return true;
    made = await send<Webhook>(calls);
    return false;
  }
</script>

<Dialog
  title={t`New webhook`}
  action={made ? t`Done` : t`Create webhook`}
  finished={!!made}
  disabled={!form.Kinds.length}
  values={form}
  {onsubmit}
  {onclose}
>
  {#if made}
    <CopyBox label={t`Secret`} text={made.Secret ?? ''} />
    <Outcome icon="key">
      <b class="strong">{t`Copy the secret now. The receiver checks each message with it.`}</b>
      {t`It can’t be shown again.`}
    </Outcome>
  {:else}
    <TextField label={t`Receiver’s address`} type="url" required bind:value={form.Url} />
    <PathField label={t`Folder`} required bind:value={form.Folder} />
    <TextField
      label={t`Username`}
      hint={t`The receiver learns only what this person may see.`}
      required
      bind:value={form.Login}
    />
    <Checkboxes label={t`Changes to send`} options={KINDS} bind:value={form.Kinds} />
    <Command
      {calls}
      command={skep('webhook', 'create', form.Url, ...flags, '--kinds') + ` ${form.Kinds.join()}`}
    />
  {/if}
</Dialog>
