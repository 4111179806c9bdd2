import { debounced } from '../core/forms';
import { resource } from '../core/resource.svelte';
import type { Schema } from '../core/schema';
import { watchFolder } from './changes';
import { itemOfNode, type Item } from './item';

export const RESULTS_MAX = 200;

const INDEXING_POLL_MS = 2000;

interface Found {
  items: Item[];
  answer?: Schema<'restSearchResults'>;
  request?: object;
  /** Sentences about what a search by fields may have missed. */
  gaps?: string[];
}

/**
 * Searches while the component lives, and again after changes and while the node is indexing. If
 * `at` returns an instant, it searches the names at that time. `fields` returns the conditions on
 * fields, by their names.
 */
export function liveSearch(
  conditions: () => object | undefined,
  at = () => '',
  fields = (): [string, string][] => [],
) {
  const found = resource(async (signal): Promise<Found> => {
    const [Query, At] = [conditions(), at()];
    if (!Query) return { items: [] };
    const byField = fields();
    if (byField.length)
      return (await import('./fields/library')).searchByFields(byField, Query, signal);
    const answer = await debounced<Schema<'restSearchResults'>>(
      '/a/search/nodes',
      { Query, At, Size: RESULTS_MAX },
      signal,
    );
    const items = answer.Results.map((node) => ({ ...itemOfNode(node), at: At }));
    return { items, answer, request: { Query, At } };
  });
  $effect(() => (at() ? undefined : watchFolder('', found.refresh, 3000)));
  $effect(() => {
    if (!found.value?.answer?.Incomplete) return;
    const timer = setTimeout(found.refresh, INDEXING_POLL_MS);
    return () => clearTimeout(timer);
  });
  return found;
}
