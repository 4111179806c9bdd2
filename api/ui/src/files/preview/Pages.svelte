<!-- Turns the pages of a scan, and offers all of them for printing. -->
<script lang="ts">
  import { formatNumber } from '../../core/format';
  import { t } from '../../language/language';
  import IconButton from '../../ui/IconButton.svelte';
  import { readPage } from '../content';
  import type { Item } from '../item';
  import { offerPrint, PRINTED_PAGES_MAX, sheetOf, tooLargeToPrint } from './printing.svelte';

  let { item, pages, page = $bindable() }: { item: Item; pages: number; page: number } = $props();

  function goTo(wanted: number) {
    page = Math.min(Math.max(Math.trunc(wanted) || page, 1), pages);
  }

  function onkeydown(event: KeyboardEvent) {
    if (!['PageUp', 'PageDown'].includes(event.key) || event.ctrlKey) return;
    event.preventDefault();
    goTo(page + (event.key === 'PageUp' ? -1 : 1));
  }

  /** The first page decides how the paper lies. */
  async function prepare(signal: AbortSignal) {
    if (pages > PRINTED_PAGES_MAX) throw tooLargeToPrint();
    const sheets = document.createElement('div');
    for (let number = 1; number <= pages; number++) {
      const sheet = sheetOf((await readPage(item, number, signal)).src);
      await new Promise((resolve) => (sheet.onload = sheet.onerror = resolve));
      sheets.className ||= sheet.naturalWidth > sheet.naturalHeight ? 'oblong' : 'upright';
      sheets.append(sheet);
    }
    return sheets;
  }

  $effect(() => offerPrint({ prepare }));
</script>

<svelte:window {onkeydown} />

<div class="line">
  <IconButton icon="up" label={t`Previous page`} onclick={() => goTo(page - 1)} />
  <input
    class="input"
    type="number"
    min="1"
    max={pages}
    aria-label={t`Page`}
    value={page}
    onchange={({ currentTarget }) => {
      goTo(currentTarget.valueAsNumber);
      currentTarget.valueAsNumber = page;
    }}
  />
  <span class="small soft nobreak">{t`of ${formatNumber(pages)}`}</span>
  <IconButton icon="down" label={t`Next page`} onclick={() => goTo(page + 1)} />
</div>

<style>
  .line {
    justify-content: center;
  }
  .input {
    inline-size: 72px;
  }
</style>
