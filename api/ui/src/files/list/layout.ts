// The places of items in lines. Each group starts a new line, below its heading. A heading is
// lower than a line, so the numbers of lines can be fractions.

/** The items from `start` up to, but without, `end`. */
export interface Group {
  start: number;
  end: number;
}

interface Shape {
  /** At least one group. Together they cover the list without gaps. */
  groups: Group[];
  perLine: number;
  /** The height of a heading, in lines. */
  heading: number;
}

export function layoutOf({ groups, perLine, heading }: Shape) {
  let lines = 0;
  const placed = groups.map(({ start, end }) => {
    const line = lines + heading;
    lines = line + Math.ceil((end - start) / perLine);
    return { start, end, line };
  });
  const groupOf = (index: number) => placed.findLast(({ start }) => start <= index) ?? placed[0];
  const columnOf = (index: number) => (index - groupOf(index).start) % perLine;

  function indexAt(at: number, round: (lines: number) => number) {
    const { start, end, line } = placed.findLast(({ line }) => line <= at) ?? placed[0];
    return Math.min(start + Math.max(0, round(at - line)) * perLine, end);
  }

  return {
    lines,
    columnOf,
    lineOf(index: number) {
      const { start, line } = groupOf(index);
      return line + Math.floor((index - start) / perLine);
    },
    /** Returns the items that reach into a range of lines. */
    itemsIn: ({ first, end }: { first: number; end: number }): Group => ({
      start: indexAt(first, Math.floor),
      end: indexAt(end, Math.ceil),
    }),
    /** Returns the nearest item in the adjacent line, or else the list's first or last item. */
    neighbourOf(index: number, side: 'above' | 'below') {
      const column = columnOf(index);
      const next = Math.min(index - column + perLine, groupOf(index).end);
      const other = side === 'above' ? index - column - 1 : next;
      if (other < 0) return 0;
      const { end } = groupOf(other);
      return other === end ? end - 1 : Math.min(other - columnOf(other) + column, end - 1);
    },
  };
}
