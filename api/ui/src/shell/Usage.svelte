<script lang="ts">
  import type { Snippet } from 'svelte';
  import { formatBytes } from '../core/format';
  import { resource } from '../core/resource.svelte';
  import { session, type Workspace } from '../core/session.svelte';
  import { watchFolder } from '../files/changes';
  import { stat } from '../files/listing';
  import { t } from '../language/language';
  import Level from '../ui/Level.svelte';

  let { workspace, children }: { workspace?: Workspace; children: Snippet } = $props();

  const root = resource(async (signal) => workspace && stat(workspace.slug, signal));
  // A total that could include hidden files is withheld, and its size is then 0.
  const figure = $derived(root.value?.notes?.ws_quota_usage ?? (root.value?.size || undefined));
  const used = $derived(Number(figure));
  const quota = $derived(
    Math.min(
      Number(root.value?.notes?.ws_quota) || Infinity,
      (workspace?.isPersonal && session.user.quotaBytes) || Infinity,
    ),
  );
  const text = $derived(
    quota < Infinity
      ? t`${formatBytes(used)} of ${formatBytes(quota)} used`
      : t`${formatBytes(used)} used`,
  );

  $effect(() => workspace && watchFolder(workspace.slug, root.refresh, 3000));
</script>

{#if figure && quota < Infinity}<Level
    thin
    value={used / quota}
    label={text}
    bad={used >= quota}
  />{/if}
<span class="line"><span class="grow">{figure ? text : ''}</span>{@render children()}</span>
