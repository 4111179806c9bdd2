<!-- A text as Markdown, as coloured code, or as it is. -->
<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { extensionOf, type Item } from '../item';
  import { resolveLinks } from './addresses';
  import { showPictures } from './pictures';

  let { item, text }: { item: Item; text: string } = $props();

  const content = resource(async () => {
    const [source, file] = [text, item];
    const rendered = await (await import('./markup')).render(source, extensionOf(file));
    resolveLinks(rendered, file);
    void showPictures(rendered, file);
    return rendered;
  });
</script>

<Loaded resource={content}>
  {#snippet children(rendered: HTMLElement)}
    <article
      dir="auto"
      {@attach (article: HTMLElement) => article.replaceChildren(rendered)}
    ></article>
  {/snippet}
</Loaded>

<style>
  article {
    flex: 1 0 auto;
    inline-size: min(860px, 100%);
    margin-inline: auto;
    padding: clamp(16px, 4vw, 48px);
    border-radius: var(--radius-3);
    background: var(--sheet);
    font-size: var(--size-4);
    line-height: 1.6;
    overflow-wrap: anywhere;
  }
  @media print {
    article {
      padding: 0;
    }
  }
  article :global {
    :is(h1, h2, h3, p, ul, ol, pre, table, blockquote) {
      margin-block-end: 0.8em;
    }
    h1 {
      font-size: var(--size-6);
    }
    h2 {
      margin-block-start: 1.4em;
      font-size: var(--size-5);
    }
    h3 {
      font-size: inherit;
    }
    :is(ul, ol) {
      padding-inline-start: 1.5em;
      list-style: revert;
    }
    img {
      max-inline-size: 100%;
      background: var(--chequered);
    }
    a[href] {
      text-decoration: underline;
    }
    blockquote {
      padding-inline-start: 1em;
      border-inline-start: 3px solid var(--accent);
    }
    :is(pre, code) {
      font: var(--size-2) / 1.6 var(--font-mono);
      white-space: pre-wrap;
      tab-size: 4;
    }
    :is(.hljs-keyword, .hljs-name, .hljs-literal) {
      color: var(--kind-video);
    }
    :is(.hljs-title, .hljs-attr, .hljs-section, .hljs-type) {
      color: var(--dusk-text);
    }
    .hljs-string {
      color: var(--good-text);
    }
    .hljs-number {
      color: var(--warn-text);
    }
    .hljs-comment {
      color: var(--text-faint);
    }
  }
</style>
