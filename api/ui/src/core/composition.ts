// Keeps the keys of an input method, such as the Enter that confirms a Japanese word, from all of
// the page's handlers. The browser still acts on them.

/** Safari ends a composition before it reports the last key, which then has only this code. */
const COMPOSING_KEY_CODE = 229;

/** Must run before any other listener is added to the window. */
export function ignoreComposingKeys() {
  function hold(event: KeyboardEvent) {
    if (event.isComposing || event.keyCode === COMPOSING_KEY_CODE) event.stopImmediatePropagation();
  }
  addEventListener('keydown', hold, { capture: true });
}
