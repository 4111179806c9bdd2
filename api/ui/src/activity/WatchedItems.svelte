<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { itemUrl } from '../core/router.svelte';
  import { t } from '../language/language';
  import Loaded from '../ui/Loaded.svelte';
  import { listWatches, setWatch } from './watches';

  const EVENTS: Record<string, string> = {
    change: t`Changes and comments`,
    read: t`Downloads and previews`,
  };
  const watches = liveResource((signal) => listWatches([], signal));
</script>

<Loaded resource={watches}>
  {#snippet children(list)}
    <ul class="people">
      {#each list as { ObjectId, Path, Events } (ObjectId)}
        <li>
          <a class="row-link grow anywhere" href={itemUrl(Path)}>
            {Path || t`An item that you can’t open any more`}
            <span class="detail">{Events?.map((event) => EVENTS[event]).join(' · ')}</span>
          </a>
          <button class="btn btn-s" onclick={() => setWatch(ObjectId, [])}>
            {t`Stop watching`}
          </button>
        </li>
      {:else}<li class="soft">
          {t`Open the details of a file or folder to watch it for changes or reads.`}
        </li>{/each}
    </ul>
  {/snippet}
</Loaded>
