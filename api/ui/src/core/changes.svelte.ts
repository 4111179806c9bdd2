// Keeps lists of people, shares and settings up to date.

import { announce, onEvent } from './live.svelte';
import { resource } from './resource.svelte';

/** Tells all lists that this page has changed something other than files. */
export const changed = () => announce({ '@type': 'idm' });

/** A resource that reloads after `changed`, after missed events, and on events of type `also`. */
export function liveResource<T>(load: (signal: AbortSignal) => Promise<T>, also = 'idm') {
  const loaded = resource(load);
  // If each event started the request over, none might ever finish on a slow line.
  let isDue = $state(false);
  $effect(() => {
    if (!isDue || loaded.loading) return;
    isDue = false;
    void loaded.refresh();
  });
  $effect(() =>
    onEvent((message) => {
      if (['idm', 'resync', also].includes(message['@type'])) isDue = true;
    }),
  );
  return loaded;
}
