<!-- Shows a file with the reader for its kind, to members and to the visitors of links. -->
<script lang="ts">
  import Problem from '../../ui/Problem.svelte';
  import { mayDownload } from '../content';
  import { extensionOf, kindOf, type Item } from '../item';
  import CameraFacts from './CameraFacts.svelte';
  import Media from './Media.svelte';
  import Text from './Text.svelte';

  interface Props {
    item: Item;
    neighbours?: Item[];
    turns: number;
    encoding: string;
    onclose: () => void;
  }
  let { item, neighbours, turns, encoding = $bindable(), onclose }: Props = $props();

  // `DRAWN` in `api/src/pages/public/reading.rs` must list what is read as bytes.
  const OFFICE = /^((do[ct]|xl[st]|pp[st]|pot)[xm]|o[dt][tsp]|[ct]sv)$/;
  const kind = $derived(kindOf(item));
</script>

{#if ['image', 'video', 'audio'].includes(kind)}<Media {item} {neighbours} {turns} />
{:else if kind === 'pdf'}
  {#await import('../pdf/Pdf.svelte') then { default: Pdf }}<Pdf {item} />{:catch error}<Problem
      {error}
    />{/await}
{:else if OFFICE.test(extensionOf(item))}
  {#await import('../office/Office.svelte') then { default: Office }}<Office
      {item}
      {onclose}
      bind:encoding
    />{:catch error}<Problem {error} />{/await}
{:else if mayDownload && /\.(zip|tar|tar\.gz|tgz)$/i.test(item.name)}
  {#await import('./Archive.svelte') then { default: Archive }}<Archive
      {item}
    />{:catch error}<Problem {error} />{/await}
{:else}<Text {item} bind:encoding />{/if}
{#if ['jpg', 'jpeg', 'png', 'webp', 'avif'].includes(extensionOf(item))}<CameraFacts {item} />{/if}
