<script lang="ts">
  import { formatDuration } from '../../core/format';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import { send, skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { callOf } from './cluster';

  const CONFIG = ['--config', '/etc/skep/skep.toml'];
  let { onclose }: { onclose: () => void } = $props();

  let minutes = $state('60');
  let token = $state<string | null>();
  const calls = $derived([
    callOf({ action: 'create_join_token', lifetime_seconds: Number(minutes) * 60 }),
  ]);

  async function onsubmit() {
    if (token) return true;
    token = (await send<Schema<'ClusterActionResult'>>(calls)).join_token;
    return false;
  }
</script>

<ChangeDialog
  title={t`Add a node`}
  action={token ? t`Done` : t`Create join token`}
  {calls}
  command={skep('join-token', '--minutes', minutes)}
  finished={!!token}
  {onsubmit}
  {onclose}
>
  {#if token}
    <p>{t`Run this on the new machine. It appears here as soon as it has joined.`}</p>
    <CopyBox
      label={t`Join command`}
      text={`${skep('join', ...CONFIG, '--token', token)}\n${skep('node', ...CONFIG)}`}
    />
  {:else}
    <p>
      {t`Install Skep on the new machine and write its configuration.`}
      <code class="mono"> skep config example </code>
      {t`prints a template.`}
    </p>
    <SelectField
      label={t`The token expires after`}
      options={{ 10: formatDuration(600), 60: formatDuration(3600), 1440: formatDuration(86_400) }}
      bind:value={minutes}
    />
  {/if}
  <Outcome icon="key">
    <b class="strong">{t`Keep the token secret.`}</b>
    {t`A machine that joins can read everything in the cluster.`}
  </Outcome>
</ChangeDialog>
