// The shortcuts that consist of `g` and a letter.

import { isTyping } from '../core/overlays.svelte';
import { navigate } from '../core/router.svelte';

const PLACES: Record<string, string> = {
  f: '/f',
  s: '/favourites',
  r: '/recent',
  a: '/activity',
  l: '/links',
  c: '/contacts',
};

let isWaiting = false;

/** Runs after other handlers, because a `g` may be part of a name that is being typed. */
export function beginGoTo(event: KeyboardEvent) {
  isWaiting = event.key === 'g' && !event.ctrlKey && !event.metaKey && !isTyping(event);
}

/** Runs before other handlers, which would take the letter for something else. */
export function finishGoTo(event: KeyboardEvent) {
  if (!isWaiting || isTyping(event) || event.ctrlKey || event.metaKey || !PLACES[event.key]) return;
  isWaiting = false;
  event.preventDefault();
  event.stopPropagation();
  navigate(PLACES[event.key]);
}
