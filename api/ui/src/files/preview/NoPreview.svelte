<!-- Says why a file cannot be shown, and offers it for download. -->
<script lang="ts">
  import { report } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import Empty from '../../ui/Empty.svelte';
  import Icon from '../../ui/Icon.svelte';
  import { download, mayDownload } from '../content';
  import { kindOf, type Item } from '../item';
  import type { Refusal } from '../office/messages';

  let {
    item,
    refusal,
    title,
    text,
  }: { item: Item; refusal?: Refusal; title?: string; text?: string } = $props();

  const TITLES = {
    damaged: t`This document is damaged, or isn't what its name says`,
    large: t`This document is too large for a preview`,
    locked: t`This document has a password, or an older format`,
  };
</script>

<Empty
  icon={kindOf(item)}
  title={title ?? (refusal ? TITLES[refusal] : t`There is no preview for this kind of file`)}
  text={text ??
    (mayDownload
      ? t`Download it to open it.`
      : t`This link doesn’t allow downloads. Ask the person who sent it.`)}
>
  {#if mayDownload}
    <button
      class="btn btn-main"
      onclick={() => report(t`The download didn't start`, () => download([item]))}
    >
      <Icon name="download" />{t`Download the file`}
    </button>
  {/if}
</Empty>
