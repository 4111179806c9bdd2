<!-- Hands a document to a sandboxed frame, and says what that could not draw. -->
<script lang="ts">
  import { t } from '../../language/language';
  import Skeleton from '../../ui/Skeleton.svelte';
  import Tabs from '../../ui/Tabs.svelte';
  import { mayDownload } from '../content';
  import type { Item } from '../item';
  import NoPreview from '../preview/NoPreview.svelte';
  import { offerPrint, tooLargeToPrint } from '../preview/printing.svelte';
  // Vite builds a worker as one classic script, which a frame without an origin can load too.
  import script from './frame?worker&url';
  import type { FromFrame, OfficeFile, Omission, Printout, ToFrame } from './messages';
  import { rebuilt } from './printout';

  let {
    item,
    file,
    isCut,
    onclose,
  }: { item: Item; file: OfficeFile; isCut: boolean; onclose: () => void } = $props();

  const PATIENCE_MS = 60_000;
  const OMISSIONS: Record<Omission, string> = {
    layout: t`This is only the text, without pictures and layout.`,
    drawings: t`Some charts, shapes or pictures aren't shown.`,
    comments: t`Comments aren't shown.`,
    hidden: t`Hidden sheets, rows or columns aren't shown.`,
    text: t`Some of the text isn't shown.`,
    formulas: t`Some formulas were saved without their results.`,
    rules: t`Conditional formatting isn't shown.`,
    rest: t`Only the first rows and columns are shown.`,
  };
  let frame = $state<HTMLIFrameElement>();
  let result = $state.raw<FromFrame>();
  let sheet = $state('0');

  const shown = $derived(result?.kind === 'shown' ? result : undefined);
  const omissions = $derived(new Set(shown?.omissions.concat(isCut ? ['rest'] : [])));
  const tabs = $derived(shown?.sheets.map((label, index) => ({ id: String(index), label })) ?? []);

  const send = (message: ToFrame, transfer?: Transferable[]) =>
    frame?.contentWindow?.postMessage(message, '*', transfer);
  /** Passes on a key or a swipe that went to the frame. */
  const press = (key: KeyboardEventInit) =>
    frame?.dispatchEvent(new KeyboardEvent('keydown', { ...key, bubbles: true }));

  function onmessage({ source, data }: MessageEvent<FromFrame>) {
    if (source !== frame?.contentWindow) return;
    if (data.kind === 'escape') onclose();
    else if (data.kind === 'print') press({ key: 'p', ctrlKey: true });
    else if (data.kind === 'swipe')
      press({ key: data.key === 'ArrowLeft' ? data.key : 'ArrowRight' });
    else if (data.kind) result ??= data;
  }

  function choose(id: string) {
    sheet = id;
    send({ sheet: Number(id) });
  }

  async function prepare() {
    const { port1, port2 } = new MessageChannel();
    send({ printout: port2 }, [port2]);
    const { data } = await new Promise<MessageEvent<Printout | undefined>>(
      (resolve) => (port1.onmessage = resolve),
    );
    port1.close();
    if (!data || omissions.has('rest')) throw tooLargeToPrint();
    return rebuilt(data);
  }

  $effect(() => shown && offerPrint({ prepare }));

  $effect(() => {
    const timer = setTimeout(() => (result ??= { kind: 'refused', refusal: 'large' }), PATIENCE_MS);
    return () => clearTimeout(timer);
  });
</script>

<svelte:window {onmessage} />

{#if result?.kind === 'refused'}<NoPreview {item} refusal={result.refusal} />
{:else}
  {#if !shown}<Skeleton />{/if}
  {#if omissions.size}
    <p class="note is-warn" role="status">
      {[...omissions].map((kind) => OMISSIONS[kind]).join(' ')}
      {#if mayDownload}{t`Download the file to see all of it.`}{/if}
    </p>
  {/if}
  <iframe
    title={item.name}
    src={script.replace('/_/a/', '/_/frame/')}
    sandbox="allow-scripts allow-popups allow-popups-to-escape-sandbox"
    style:visibility={shown ? 'visible' : 'hidden'}
    onload={() => !result && send({ file })}
    bind:this={frame}
  ></iframe>
  {#if tabs.length > 1}<div>
      <Tabs {tabs} label={t`Sheets`} bind:value={() => sheet, choose} />
    </div>{/if}
{/if}

<style>
  iframe {
    flex: 1;
    inline-size: 100%;
    min-block-size: 200px;
    border: 1px solid var(--line-edge);
    border-radius: var(--radius-2);
  }
  div :global(.tabs) {
    overflow-x: auto;
    white-space: nowrap;
  }
</style>
