<!--
  Shows one file inside the page of a public link.

  Invariant: a limited download is used only after a click, because some mail scanners run scripts.
-->
<script lang="ts">
  import { onMount } from 'svelte';
  import { kindOf, parentOf, type Item } from '../files/item';
  import PrintButton from '../files/preview/PrintButton.svelte';
  import Reader from '../files/preview/Reader.svelte';
  import { watchSwipes } from '../files/preview/swipe';
  import { t } from '../language/language';
  import Empty from '../ui/Empty.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Problem from '../ui/Problem.svelte';
  import { linkUrl, sharedFile } from './link';

  const file = sharedFile!;
  const PAGE_KEYS = ['ArrowLeft', 'ArrowRight', 'Backspace', 'd', '?'];
  const path = [file.address, file.path].filter(Boolean).join('/');
  const { name, size } = file;
  const item: Item = { id: '', path, name, size, isFolder: false, modified: 0, etag: '' };
  // Subtitles would take downloads of their own.
  const neighbours = file.isLimited
    ? []
    : file.namesakes.map((name) => ({ ...item, name, path: `${parentOf(path)}/${name}` }));

  let isOpen = $state(!file.isLimited);
  let turns = $state(0);
  let encoding = $state('');
  let printFailure = $state.raw<unknown>();
  let stage: HTMLElement;

  onMount(() => {
    for (const [variable, value] of Object.entries(file.shades ?? {}))
      document.documentElement.style.setProperty(variable, value);
    frameElement?.dispatchEvent(new Event('ready'));
    stage.focus({ preventScroll: true });
  });

  function open() {
    isOpen = true;
    stage.focus();
  }

  /** Passes the shortcuts of the link's page on to it. */
  function onkeydown(event: KeyboardEvent) {
    const target = event.target as Element;
    const scrolls = event.key.startsWith('Arrow') && target.scrollWidth > target.clientWidth;
    if (scrolls || target.matches('audio, video, input, select, [role=tab]')) return;
    if (PAGE_KEYS.includes(event.key)) pressOnPage(event);
  }

  const pressOnPage = (key: KeyboardEventInit) =>
    parent.document.body.dispatchEvent(new KeyboardEvent('keydown', key));
</script>

<svelte:window {onkeydown} />

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it scrolls) -->
<div
  class="stage"
  tabindex="0"
  bind:this={stage}
  {@attach (area: HTMLElement) => watchSwipes(area, (key) => pressOnPage({ key }))}
>
  {#if isOpen}
    <Problem error={printFailure} />
    <Reader {item} {neighbours} {turns} onclose={() => stage.focus()} bind:encoding />
    <div class="tools">
      {#if kindOf(item) === 'image'}
        <IconButton class="turn" icon="retry" label={t`Rotate`} onclick={() => turns++} />
      {/if}
      {#if file.mayDownload}<PrintButton
          onfailure={(error: unknown) => (printFailure = error)}
        />{/if}
    </div>
  {:else if /\.(jpe?g|png|gif|webp)$/i.test(name)}
    <img src={linkUrl(item, 'thumbnail')} alt={name} />
    <p class="line wrap soft">
      {t`Opening this file counts as one download.`}
      <button class="btn" onclick={open}>{t`Open in full size`}</button>
    </p>
  {:else}
    <Empty
      icon={kindOf(item)}
      title={t`This link has a download limit`}
      text={t`Opening this file counts as one download.`}
    >
      <button class="btn btn-main" onclick={open}>{t`Open`}</button>
    </Empty>
  {/if}
</div>

<style>
  .stage {
    display: flex;
    flex-direction: column;
    gap: var(--s3);
    block-size: 100dvh;
    padding: clamp(8px, 2vw, 16px);
    overflow: auto;
    background: var(--well);
    border-radius: 0;
    box-shadow: none;
  }
  /* A PDF takes the focus on arrival, so its ring is a quiet one. */
  .stage :global(.pages:focus-visible) {
    box-shadow: 0 0 0 1px var(--line-control);
  }
  .tools {
    position: fixed;
    z-index: 3;
    inset-block-end: var(--s5);
    inset-inline-end: var(--s7);
    display: flex;
    box-shadow: var(--shadow-2);
    border-radius: var(--radius-2);
    background: var(--sheet);
  }
  .stage:not(:has(:global(img))) :global(.turn) {
    display: none;
  }
  img {
    min-block-size: 0;
    max-inline-size: 100%;
    margin: auto;
    object-fit: contain;
    background: var(--chequered);
  }
  p {
    justify-content: center;
  }
</style>
