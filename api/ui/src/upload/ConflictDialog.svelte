<script lang="ts">
  import ClashDialog from '../files/dialogs/ClashDialog.svelte';
  import { t } from '../language/language';
  import { uploads, type Upload } from './queue.svelte';

  let { conflicts, onclose }: { conflicts: Upload[]; onclose: () => void } = $props();

  const clashes = $derived(
    conflicts.map(({ transfer: { file, path }, existing }) => ({
      label: file.name,
      path,
      item: { size: file.size, modified: file.lastModified / 1000 },
      existing: existing!,
      obstacle: existing!.isFolder ? t`A file and a folder can't be combined.` : '',
    })),
  );
</script>

<ClashDialog
  {clashes}
  subtitle={t`Other files keep uploading.`}
  onchoose={(choices) =>
    conflicts.forEach((upload, index) => uploads.resolve(upload, choices[index]))}
  {onclose}
/>
