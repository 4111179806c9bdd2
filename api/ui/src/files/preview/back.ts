// Lets the browser's Back button close a preview, or what else fills the screen, instead
// of leaving its folder.

import { randomId } from '../../core/api';

/** Going back takes a moment, and the next preview must not add its entry before that. */
let leaving: Promise<unknown> = Promise.resolve();

/** Adds an entry to the history. Returns a function that takes it away if it is still there. */
export function closeOnBack(close: () => void) {
  const [mark, ended] = [randomId(), new AbortController()];
  void leaving.then(() => {
    if (ended.signal.aborted) return;
    history.pushState(mark, '');
    // Closing something that lay on top returns to this entry.
    addEventListener('popstate', () => history.state === mark || close(), { signal: ended.signal });
  });
  return () => {
    ended.abort();
    if (history.state !== mark) return;
    leaving = new Promise((resolve) => addEventListener('popstate', resolve, { once: true }));
    history.back();
  };
}

export const isPhone = () => matchMedia('(width < 640px)').matches;

/** Does the same for a side panel, which fills the screen only on a phone. */
export const closePanelOnBack = (close: () => void) => (isPhone() ? closeOnBack(close) : undefined);
