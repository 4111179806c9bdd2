<!-- Prints the open reader's document in place of the page, also on Ctrl+P. -->
<script lang="ts">
  import { t } from '../../language/language';
  import IconButton from '../../ui/IconButton.svelte';
  import './print.css';
  import { printing } from './printing.svelte';

  let { onfailure }: { onfailure: (error: unknown) => void } = $props();

  const printout = Object.assign(document.createElement('div'), { className: 'printout' });
  let isBusy = $state(false);
  let isPrepared = false;
  let signal: AbortSignal;

  // The printout stays as long as its document, because phones print after `print` has returned.
  $effect(() => {
    if (!printing.offered) return;
    const ended = new AbortController();
    signal = ended.signal;
    isBusy = isPrepared = false;
    printout.replaceChildren(t`To print this document, press “Print” in its preview.`);
    document.body.append(printout);
    return () => {
      ended.abort();
      printout.remove();
    };
  });

  function makeAtOnce() {
    const { offered } = printing;
    if (offered && 'make' in offered) printout.replaceChildren(offered.make());
  }

  async function start() {
    const { offered } = printing;
    const own = signal;
    if (!offered || isBusy) return;
    isBusy = true;
    try {
      if ('prepare' in offered && !isPrepared) {
        const prepared = await offered.prepare(own);
        own.throwIfAborted();
        printout.replaceChildren(prepared);
        isPrepared = true;
      }
      print();
    } catch (error) {
      if (!own.aborted) onfailure(error);
    }
    if (!own.aborted) isBusy = false;
  }

  function onkeydown(event: KeyboardEvent) {
    if (!printing.offered || event.key !== 'p' || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    void start();
  }
</script>

<svelte:window {onkeydown} onbeforeprint={makeAtOnce} />

{#if printing.offered}
  <IconButton
    icon={isBusy ? 'clock' : 'print'}
    label={t`Print`}
    aria-busy={isBusy}
    onclick={start}
  />
{/if}
