<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { readBytes } from '../content';
  import type { Item } from '../item';

  let { item }: { item: Item } = $props();

  const BYTES_MAX = 100 << 20;
  const PAGES_MAX = 2000;
  const TOO_LARGE = t`This document is too large for a preview. Download it to open it.`;
  let error = $state.raw<unknown>();

  const pages = resource(async (signal) => {
    if (item.size > BYTES_MAX) throw new Error(TOO_LARGE);
    const [bytes, { openPdf, drawPage }] = await Promise.all([
      readBytes(item, BYTES_MAX, signal),
      import('./pdf'),
    ]);
    const pdf = await openPdf(bytes, signal);
    if (pdf.numPages > PAGES_MAX) throw new Error(TOO_LARGE);
    return Array.from({ length: pdf.numPages }, (_, index) => drawPage.bind(null, pdf, index + 1));
  });

  /** Keeps a page's pixels only while it is near the view. */
  const whileNear =
    (draw: (canvas: HTMLCanvasElement) => Promise<void>) => (canvas: HTMLCanvasElement) => {
      let turn: Promise<unknown> = Promise.resolve();
      let isNear = false;
      const update = async () => (isNear ? draw(canvas) : (canvas.width = canvas.height = 1));
      const observer = new IntersectionObserver(
        (entries) => {
          isNear = entries.at(-1)!.isIntersecting;
          turn = turn.then(update).catch((failure) => (error = failure));
        },
        { root: canvas.parentElement, rootMargin: '100%' },
      );
      observer.observe(canvas);
      return () => observer.disconnect();
    };
</script>

<Problem {error} />
<Loaded resource={pages}>
  {#snippet children(drawings)}
    {#each drawings as draw (draw)}<canvas {@attach whileNear(draw)}></canvas>{/each}
  {/snippet}
</Loaded>

<style>
  canvas {
    flex: none;
    inline-size: min(860px, 100%);
    aspect-ratio: 210 / 297;
    margin-inline: auto;
    background: white;
    box-shadow: var(--shadow-1);
  }
</style>
