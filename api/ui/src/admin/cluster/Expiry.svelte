<!-- The day on which a certificate expires, with a warning if that is soon. -->
<script lang="ts">
  import { formatDate } from '../../core/format';
  import { nowSeconds } from '../../core/forms';
  import { t } from '../../language/language';
  import State from '../State.svelte';

  // A node renews its own certificate earlier than this.
  const WARNING_SECONDS = 21 * 86_400;
  let { at }: { at?: number | null } = $props();
</script>

{#if at == null}{t`unknown`}
{:else if at <= nowSeconds()}<State tone="bad" text={t`expired on ${formatDate(at)}`} />
{:else if at <= nowSeconds() + WARNING_SECONDS}<State
    tone="warn"
    text={t`valid until ${formatDate(at)}`}
  />
{:else}{t`valid until ${formatDate(at)}`}{/if}
