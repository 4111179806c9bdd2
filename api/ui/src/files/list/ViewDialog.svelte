<script lang="ts">
  import { preferences } from '../../core/preferences.svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Dialog from '../../ui/Dialog.svelte';

  let { onclose }: { onclose: () => void } = $props();
</script>

<Dialog title={t`View options`} {onclose}>
  <Checkbox label={t`Show folders before files`} bind:checked={preferences.foldersFirst} />
  <Checkboxes
    label={t`Hide these columns`}
    options={{ size: t`Size`, modified: t`Changed`, author: t`By` }}
    bind:value={preferences.hiddenColumns}
  />
</Dialog>
