<script lang="ts">
  import { get } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';

  let props: { id: string } = $props();
  const id = $derived(props.id);
  const found = resource((signal) =>
    get<Schema<'ItemPath'>>(`/a/skep/path/${encodeURIComponent(id)}`, { signal }),
  );
</script>

<bdi title={id}>{found.error ? t`an item that you can’t open` : (found.value?.Path ?? '…')}</bdi>
