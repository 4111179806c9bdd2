<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { mayDownload, readBytes } from '../content';
  import type { Item } from '../item';
  import NoPreview from '../preview/NoPreview.svelte';
  import { offerPrint } from '../preview/printing.svelte';
  import './pages.css';
  import PdfBar from './PdfBar.svelte';
  import { PdfReader } from './reader.svelte';

  let { item }: { item: Item } = $props();

  const BYTES_MAX = 100 << 20;
  const reader = new PdfReader();
  let container: HTMLDivElement;
  let password = $state('');

  const opened = resource(async (signal) => {
    if (item.size > BYTES_MAX) reader.refusal = 'large';
    else await reader.open(await readBytes(item, BYTES_MAX, signal), container, signal);
    if (!reader.refusal) container?.focus();
  });

  $effect(() => {
    if (reader.pages && !reader.refusal)
      return offerPrint({ prepare: (signal) => reader.printout(signal) });
  });

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    reader.lock?.unlock(password);
  }
</script>

{#if opened.error}<Problem error={opened.error} retry={() => opened.refresh()} />
{:else if reader.refusal}<NoPreview {item} refusal={reader.refusal} />
{:else if reader.lock}
  <form {onsubmit} {@attach (form: HTMLElement) => form.querySelector('input')?.focus()}>
    <TextField
      type="password"
      label={t`Password of this document`}
      required
      bind:value={password}
    />
    <Problem error={reader.lock.wasWrong && t`That isn't the right password`} />
    <button class="btn btn-main">{t`Open`}</button>
  </form>
{:else if reader.pages}
  <PdfBar {reader} />
  {#if reader.hasSkipped}
    <p class="note is-warn" role="status">
      {t`Parts of this document couldn't be drawn.`}
      {#if mayDownload}{t`Download the file to see all of it.`}{/if}
    </p>
  {/if}
{:else}<Skeleton />{/if}
<div class="room" hidden={!!reader.refusal}>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (it scrolls) -->
  <div class="pages" tabindex="0" bind:this={container}><div class="pdfViewer"></div></div>
</div>

<style>
  form {
    display: grid;
    gap: var(--s3);
    inline-size: min(320px, 100%);
    margin: var(--s5) auto;
  }
  .room {
    position: relative;
    flex: 1;
    min-block-size: 160px;
  }
  .pages {
    position: absolute;
    inset: 0;
    overflow: auto;
    scrollbar-gutter: stable;
  }
</style>
