import { debounced } from '../core/forms';
import { resource } from '../core/resource.svelte';
import type { Schema } from '../core/schema';
import { watchFolder } from './changes';
import { itemOfNode } from './item';

export const RESULTS_MAX = 200;

const INDEXING_POLL_MS = 2000;

/** Searches while the component lives, and again after changes and while the node is indexing. */
export function liveSearch(conditions: () => object | undefined) {
  const found = resource(async (signal) => {
    const Query = conditions();
    if (!Query) return { items: [], isIncomplete: false };
    const { Results, Incomplete } = await debounced<Schema<'restSearchResults'>>(
      '/a/search/nodes',
      { Query, Size: RESULTS_MAX },
      signal,
    );
    return { items: Results.map(itemOfNode), isIncomplete: Incomplete, Query };
  });
  $effect(() => watchFolder('', found.refresh, 3000));
  $effect(() => {
    if (!found.value?.isIncomplete) return;
    const timer = setTimeout(found.refresh, INDEXING_POLL_MS);
    return () => clearTimeout(timer);
  });
  return found;
}
