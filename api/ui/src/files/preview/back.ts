// Lets the browser's Back button close a preview instead of leaving its folder.

import { randomId } from '../../core/api';

/** Going back takes a moment, and the next preview must not add its entry before that. */
let leaving: Promise<unknown> = Promise.resolve();

/** Adds an entry to the history. Returns a function that takes it away if it is still there. */
export function closeOnBack(close: () => void) {
  const [mark, ended] = [randomId(), new AbortController()];
  void leaving.then(() => {
    if (ended.signal.aborted) return;
    history.pushState(mark, '');
    addEventListener('popstate', close, { signal: ended.signal });
  });
  return () => {
    ended.abort();
    if (history.state !== mark) return;
    leaving = new Promise((resolve) => addEventListener('popstate', resolve, { once: true }));
    history.back();
  };
}
