import type { Item } from './item';
import type { Steps } from './order';

const SLICE_MS = 12;

/** Lets the browser handle input. Unlike a timer, a message has no minimum delay. */
function nextTask(run: () => void) {
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {
    port1.close();
    run();
  };
  port2.postMessage(null);
}

/**
 * Derives a list without blocking the page. A short list is ready at once. For a long one, the
 * previous result stays until the new one is complete.
 */
export function stepwise(start: () => Steps) {
  let items = $state.raw<Item[]>([]);
  let isBusy = $state(false);

  $effect.pre(() => {
    let steps: Steps | undefined = start();
    function advance() {
      if (!steps) return;
      const deadline = performance.now() + SLICE_MS;
      let step = steps.next();
      while (!step.done && performance.now() < deadline) step = steps.next();
      isBusy = !step.done;
      if (step.done) items = step.value;
      else nextTask(advance);
    }
    advance();
    return () => (steps = undefined);
  });

  return {
    get items() {
      return items;
    },
    get isBusy() {
      return isBusy;
    },
  };
}
