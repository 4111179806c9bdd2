// Keeps the loaded stretch of a very large folder under the view.
//
// Invariant: only the scroll position decides which stretch is loaded. A jump scrolls first, and
// selects its row when that has arrived.

import { tick, untrack } from 'svelte';
import { report } from '../../core/overlays.svelte';
import { t } from '../../language/language';
import type { Item } from '../item';
import type { Paging } from '../paging';

const READ_AHEAD_ITEMS = 150;
const TYPING_PAUSE_MS = 300;

interface PagedView {
  paging(): Paging | undefined;
  items(): Item[];
  inView(): [first: number, end: number];
  reveal(index: number): void;
  select(item: Item): void;
}

export function pagedList(view: PagedView) {
  let awaited = $state(-1);
  let seeking: AbortController | undefined;
  const sought = $derived(view.paging()?.sought);

  $effect(() => {
    const paging = view.paging();
    if (!paging) return;
    const [first, end] = view.inView();
    const lacksEarlier = Math.max(0, first - READ_AHEAD_ITEMS) < paging.skip;
    const lacksLater =
      Math.min(paging.total, end + READ_AHEAD_ITEMS) > paging.skip + view.items().length;
    if (lacksEarlier || lacksLater) paging.show(Math.floor((first + end) / 2));

    const arrived = view.items()[awaited - paging.skip];
    if (arrived) void selectAt(awaited, arrived);
    if (arrived || awaited < first || awaited >= end) awaited = -1;
  });

  $effect(() => {
    if (sought) untrack(() => seek(sought));
    return () => seeking?.abort();
  });

  async function selectAt(index: number, item: Item) {
    view.select(item);
    // The selection bar left with the old stretch. Until it is back, the list is taller, and the
    // browser cuts a scroll to the end short.
    await tick();
    view.reveal(index);
  }

  function goTo(index: number) {
    seeking?.abort();
    view.reveal(index);
    awaited = index;
  }

  function seek(name: string) {
    seeking?.abort();
    const { signal } = (seeking = new AbortController());
    async function find() {
      const paging = !signal.aborted && view.paging();
      try {
        if (paging) goTo(Math.min(await paging.find(name, signal), paging.total - 1));
      } catch (error) {
        if (!signal.aborted) throw error;
      }
    }
    setTimeout(() => report(t`That didn't work`, find), TYPING_PAUSE_MS);
  }

  return { goTo, seek };
}
