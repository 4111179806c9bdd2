<script lang="ts">
  import { t } from '../language/language';
  import CopyBox from '../ui/CopyBox.svelte';
  import Fold from '../ui/Fold.svelte';
  import { curl, type Call } from './calls';

  let { calls, command }: { calls: Call[]; command?: string } = $props();
</script>

<Fold label={t`As a command`}>
  <CopyBox label={t`Command`} text={command ?? calls.map(curl).join('\n')} />
  <p class="tiny soft">
    {command
      ? t`Run it on any node, with SKEP_CONFIG set to the node’s configuration file.`
      : t`Set TOKEN to a personal token of an administrator.`}
  </p>
</Fold>
