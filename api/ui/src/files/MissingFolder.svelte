<!-- Says what happened to a folder that is gone, if its parent's recent changes tell. -->
<script lang="ts">
  import { encodePath, get } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import { folderUrl } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import { parentOf } from './item';
  import { departure, instantOf, isDeletion } from './time/history.svelte';

  let { path }: { path: string } = $props();

  const last = resource(async (signal) => {
    const { Changes } = await get<Schema<'skepRecentChanges'>>(
      `/a/skep/recent/${encodePath(parentOf(path))}`,
      { signal },
    );
    return Changes.findLast(({ From }) => From === path);
  });
  const change = $derived(last.value);
</script>

<Empty
  icon="folder"
  title={t`This folder isn't here`}
  text={change ? departure(change).text : t`It may have been moved or deleted.`}
>
  {#if change && isDeletion(change)}<a
      class="btn"
      href={folderUrl(path, instantOf(change.Stamp - 1))}
    >
      <Icon name="travel" />{t`View or restore it`}
    </a>
  {:else if change?.To}<a class="btn" href={folderUrl(change.To)}>{t`Open`}</a>{/if}
  <a class="btn" href={folderUrl(parentOf(path))}>{t`Go to the parent folder`}</a>
</Empty>
