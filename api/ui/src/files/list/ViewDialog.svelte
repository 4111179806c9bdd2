<script lang="ts">
  import { preferences } from '../../core/preferences.svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Dialog from '../../ui/Dialog.svelte';

  const LABELS = {
    home: t`Hide these columns in your personal files`,
    cell: t`Hide these columns in cells`,
    workspace: t`Hide these columns in shared workspaces`,
  };

  let { kind, onclose }: { kind: keyof typeof LABELS; onclose: () => void } = $props();
</script>

<Dialog title={t`View options`} {onclose}>
  <Checkbox label={t`Show folders before files`} bind:checked={preferences.foldersFirst} />
  <Checkboxes
    label={LABELS[kind]}
    options={{ size: t`Size`, modified: t`Changed`, author: t`By` }}
    bind:value={preferences.hiddenColumnsIn[kind]}
  />
</Dialog>
