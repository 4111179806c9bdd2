<!-- A dialog that sends REST calls, and shows the equivalent command. -->
<script lang="ts">
  import type { ComponentProps } from 'svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import TextField from '../ui/TextField.svelte';
  import { send, type Call } from './calls';
  import Command from './Command.svelte';

  type Props = ComponentProps<typeof Dialog> & {
    calls: Call[];
    /** Runs before the calls, and throws to prevent them. */
    check?: () => Promise<void>;
    command?: string;
    text?: string;
    /** The name that must be typed to confirm a change that cannot be undone. */
    confirmation?: string;
  };
  let { calls, check, command, text, confirmation, disabled, children, ...dialog }: Props =
    $props();
  let typed = $state('');

  async function onsubmit() {
    await check?.();
    return send(calls);
  }
</script>

<Dialog {onsubmit} disabled={disabled || typed !== (confirmation ?? '')} {...dialog}>
  {#if text}<p>{text}</p>{/if}
  {@render children?.()}
  {#if confirmation}<TextField label={t`Type ${confirmation} to confirm`} bind:value={typed} />{/if}
  {#if session.user.admin}<Command {calls} {command} />{/if}
</Dialog>
