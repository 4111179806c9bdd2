<!-- An upload that an earlier page has begun. -->
<script lang="ts">
  import { toast } from '../core/overlays.svelte';
  import { nameOf, parentOf } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import { chooseUploads } from './choose';
  import { Destination } from './destination';
  import { uploads } from './queue.svelte';
  import { fileOf, type Source } from './sources';
  import type { Unfinished } from './unfinished';

  let { upload, source }: { upload: Unfinished; source?: Source } = $props();

  let isUnreadable = $state(false);
  const canResume = $derived(source && !isUnreadable);
  const { path, within } = $derived(upload);

  async function resume() {
    const file = await fileOf(source!).catch(() => undefined);
    isUnreadable = !file;
    if (file) uploads.add(file, new Destination(parentOf(path), within), nameOf(path));
    else toast(t`The browser can’t read this file any more`);
  }
</script>

<li>
  <Icon name="pause" /><bdi class="clip">{nameOf(path)}</bdi>
  <span class="sub">
    {t`${Math.floor(upload.share * 100)}% is already uploaded.`}
    <button
      class="linkish textlink"
      onclick={() => (canResume ? resume() : chooseUploads(parentOf(path), 'files', within))}
    >
      {canResume ? t`Resume` : t`Choose it again`}
    </button>
  </span>
</li>
