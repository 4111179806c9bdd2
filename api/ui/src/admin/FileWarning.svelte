<!-- Warns if a restriction names a single file. -->
<script lang="ts">
  import { encodePath } from '../core/api';
  import { debounced } from '../core/forms';
  import { resource } from '../core/resource.svelte';
  import { t } from '../language/language';

  let { path }: { path: string } = $props();

  const found = resource((signal) =>
    debounced<{ Node: { Type: string } }>(`/a/tree/stat/${encodePath(path)}`, undefined, signal),
  );
</script>

{#if !found.error && found.value?.Node.Type === 'LEAF'}
  <span class="note is-warn" role="status">
    {t`This is a single file. Copies that an editor saves beside it aren’t restricted. Restrict a folder to cover them.`}
  </span>
{/if}
