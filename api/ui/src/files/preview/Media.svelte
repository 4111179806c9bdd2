<script lang="ts">
  import { ApiError, messageOf } from '../../core/errors';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import { sharedFile } from '../../visitor/link';
  import { mediaUrl } from '../content';
  import { kindOf, type Item } from '../item';
  import { needsRendering } from '../pictures';
  import NoPreview from './NoPreview.svelte';
  import Subtitles from './Subtitles.svelte';

  interface Props {
    item: Item;
    /** The other items of the list, among which a video finds its subtitles. */
    neighbours?: Item[];
    turns?: number;
  }
  let { item, neighbours = [], turns = 0 }: Props = $props();

  const url = resource((signal) => mediaUrl(item, signal));
  const isUndrawn = $derived(
    url.error instanceof ApiError && [400, 409].includes(url.error.status),
  );
  const kind = $derived(kindOf(item));
  let isZoomed = $state(false);
  let hasFailed = $state(false);
  let resumeAt = 0;

  /** Continues with a new address, because the old one may have expired or its node failed. */
  function onerror({ target }: Event) {
    const reached = target instanceof HTMLMediaElement ? target.currentTime : 0;
    hasFailed = reached === 0 || Math.abs(reached - resumeAt) < 1;
    resumeAt = reached;
    if (!hasFailed) void url.refresh();
  }

  function onloadedmetadata({ target }: Event) {
    (target as HTMLMediaElement).currentTime = resumeAt;
  }
</script>

{#if isUndrawn}
  <NoPreview {item} title={t`This file can't be shown`} text={messageOf(url.error)} />
{:else}
  <Loaded resource={url}>
    {#snippet children(src)}
      {#if hasFailed}
        <NoPreview {item} title={t`Your browser couldn't show this file`} />
      {:else if kind === 'image'}
        <button
          type="button"
          class="linkish"
          title={t`Zoom`}
          aria-pressed={isZoomed}
          onclick={() => (isZoomed = !isZoomed)}
        >
          <img
            {src}
            alt={item.name}
            class={{ sideways: turns % 2 }}
            style:rotate="{turns * 90}deg"
            {onerror}
          />
        </button>
        {#if needsRendering(item.name)}<p class="small soft">
            {t`The preview shows the first picture in this file, and reduces a large one.`}
          </p>{/if}
      {:else}
        <svelte:element
          this={kind as 'video' | 'audio'}
          class="player"
          {src}
          controls
          autoplay={!sharedFile || sharedFile.isLimited}
          {onerror}
          {onloadedmetadata}
        >
          {#if kind === 'video'}<Subtitles video={item} {neighbours} />{/if}
        </svelte:element>
      {/if}
    {/snippet}
  </Loaded>
{/if}

<style>
  p {
    text-align: center;
  }
  .player {
    margin: auto;
    max-inline-size: 100%;
    max-block-size: 100%;
  }
  button {
    margin: auto;
    cursor: zoom-out;
  }
  [aria-pressed='false'],
  [aria-pressed='false'] img {
    display: block;
    inline-size: 100%;
    block-size: 100%;
    min-block-size: 0;
    object-fit: scale-down;
    cursor: zoom-in;
  }
  [aria-pressed='false']:has(.sideways) {
    container-type: size;
    position: relative;
  }
  [aria-pressed='false'] .sideways {
    position: absolute;
    top: 50%;
    left: 50%;
    translate: -50% -50%;
    inline-size: 100cqb;
    block-size: 100cqi;
  }
</style>
