// The arithmetic of a list that draws only its visible lines. All lengths are in pixels.

/** Browsers cannot scroll much further, so a taller list is scaled down to this height. */
const HEIGHT_MAX = 8_000_000;
const SPARE = 320;

export interface Viewport {
  lines: number;
  lineHeight: number;
  height: number;
  scrollTop: number;
}

export function windowOf({ lines, lineHeight, height, scrollTop }: Viewport) {
  const fullHeight = lines * lineHeight;
  const scrollHeight = Math.min(fullHeight, HEIGHT_MAX);
  const scale = fullHeight > HEIGHT_MAX ? (fullHeight - height) / (HEIGHT_MAX - height) : 1;
  const scrolled = Math.max(0, Math.min(scrollTop, scrollHeight - height));
  const top = scrolled * scale;
  return {
    scrollHeight,
    first: Math.max(0, Math.floor((top - SPARE) / lineHeight)),
    end: Math.min(lines, Math.ceil((top + height + SPARE) / lineHeight)),
    offsetOf: (line: number) => Math.round(line * lineHeight - top + scrolled),
    /** Returns the nearest scroll position at which the line and `above` more are visible. */
    scrollTopFor: (line: number, above = 0) =>
      Math.min((line - above) * lineHeight, Math.max(top, (line + 1) * lineHeight - height)) /
      scale,
  };
}

/**
 * Returns a function that numbers the drawn rows. A row keeps its number while it is drawn, and a
 * new one takes that of a row that left. Refilling elements is much cheaper than creating them.
 */
export function slotKeeper() {
  let slots = new Map<string, number>();
  let count = 0;
  return (keys: string[]) => {
    const free = [...slots].flatMap(([key, slot]) => (keys.includes(key) ? [] : slot));
    slots = new Map(keys.map((key) => [key, slots.get(key) ?? free.shift() ?? count++]));
    return slots;
  };
}
