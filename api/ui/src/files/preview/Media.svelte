<script lang="ts">
  import { ApiError, messageOf } from '../../core/errors';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';
  import { sharedFile } from '../../visitor/link';
  import { readPage } from '../content';
  import { kindOf, type Item } from '../item';
  import { needsRendering } from '../pictures';
  import NoPreview from './NoPreview.svelte';
  import Pages from './Pages.svelte';
  import { offerPrint, sheetOf } from './printing.svelte';
  import Subtitles from './Subtitles.svelte';

  interface Props {
    item: Item;
    /** The other items of the list, among which a video finds its subtitles. */
    neighbours?: Item[];
    turns?: number;
  }
  let { item, neighbours = [], turns = 0 }: Props = $props();

  let page = $state(1);
  const url = resource((signal) => readPage(item, page, signal));
  const pages = $derived(url.value?.pages ?? 0);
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

{#if pages > 1}<Pages {item} {pages} bind:page />{/if}
{#if isUndrawn}
  <NoPreview
    {item}
    title={pages > 1 ? t`This page can't be shown` : t`This file can't be shown`}
    text={messageOf(url.error)}
  />
{:else}
  <Loaded resource={url}>
    {#snippet children({ src, page: loaded })}
      {#if loaded !== page}
        {#if !url.error}<Skeleton />{/if}
      {:else if hasFailed}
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
            {@attach () => (pages > 1 ? undefined : offerPrint({ make: () => sheetOf(src) }))}
          />
        </button>
        {#if needsRendering(item.name) && !pages}<p class="small soft">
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
  img {
    background: var(--chequered);
  }
  [aria-pressed='false'] {
    container-type: size;
    position: relative;
    inline-size: 100%;
    block-size: 100%;
    min-block-size: 0;
    cursor: zoom-in;
  }
  /* The element is no larger than its picture, so that the ground is not either. */
  [aria-pressed='false'] img {
    position: absolute;
    inset: 0;
    margin: auto;
    max-inline-size: 100%;
    max-block-size: 100%;
    object-fit: contain;
  }
  [aria-pressed='false'] .sideways {
    inset: calc(50cqb - 50cqi) calc(50cqi - 50cqb);
    max-inline-size: 100cqb;
    max-block-size: 100cqi;
  }
</style>
