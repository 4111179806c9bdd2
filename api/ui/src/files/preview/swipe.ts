// Recognises a swipe to the side, unless the finger is there to scroll, seek, zoom or select.

const DISTANCE_MIN_PX = 60;
const DURATION_MAX_MS = 700;
const PLAYER_CONTROLS_PX = 80;

/** The arrow key that does the same: a swipe to the left uncovers what lies to the right. */
export type SwipeKey = 'ArrowLeft' | 'ArrowRight';

/** Reports swipes within an element until the returned function is called. */
export function watchSwipes(area: HTMLElement, onswipe: (key: SwipeKey) => void) {
  const ended = new AbortController();
  const options = { passive: true, signal: ended.signal };
  let stopWaiting: (() => void) | undefined;

  function begin({ touches, timeStamp: beganAtMs }: TouchEvent) {
    stopWaiting?.();
    const start = touches[0];
    if (touches.length !== 1 || isTaken(start)) return;
    const scrollable = scrollableSides(start);

    function end({ changedTouches: [touch], timeStamp }: TouchEvent) {
      stopWaiting?.();
      if (timeStamp - beganAtMs > DURATION_MAX_MS || getSelection()?.toString()) return;
      const across = touch.clientX - start.clientX;
      const along = touch.clientY - start.clientY;
      const key = across < 0 ? 'ArrowRight' : 'ArrowLeft';
      const isSideways = Math.abs(across) >= Math.max(DISTANCE_MIN_PX, 2 * Math.abs(along));
      if (isSideways && !scrollable.has(key)) onswipe(key);
    }

    // A placeholder under the finger may be removed, and its events then no longer reach the area.
    const target = start.target as HTMLElement;
    target.addEventListener('touchend', end, options);
    stopWaiting = () => target.removeEventListener('touchend', end);
  }

  area.addEventListener('touchstart', begin, options);
  return () => ended.abort();
}

function isTaken({ target, clientY }: Touch) {
  if (!(target instanceof Element) || (visualViewport?.scale ?? 1) > 1.01) return true;
  if (target.matches('audio, input, select')) return true;
  if (target.matches('video'))
    return clientY > target.getBoundingClientRect().bottom - PLAYER_CONTROLS_PX;
  return false;
}

/** Returns the sides to which something under the finger can still scroll. */
function scrollableSides({ target }: Touch) {
  const sides = new Set<SwipeKey>();
  for (let box = target as Element | null; box; box = box.parentElement) {
    const { overflowX, direction } = getComputedStyle(box);
    if (box !== document.scrollingElement && !/auto|scroll/.test(overflowX)) continue;
    const hidden = box.scrollWidth - box.clientWidth;
    const left = box.scrollLeft + (direction === 'rtl' ? hidden : 0);
    if (left > 1) sides.add('ArrowLeft');
    if (hidden - left > 1) sides.add('ArrowRight');
  }
  return sides;
}
