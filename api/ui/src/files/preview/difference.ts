export interface ComparedLine {
  kind: 'same' | 'removed' | 'added';
  text: string;
}

/** Beyond this table size, the differing middle counts as replaced as a whole. */
const CELLS_MAX = 16_000_000;

/** Compares two texts by the longest common subsequence of their lines. */
export function compareLines(before: string, after: string): ComparedLine[] {
  const [old, now] = [before.split('\n'), after.split('\n')];
  const shorter = Math.min(old.length, now.length);
  let [head, tail] = [0, 0];
  while (head < shorter && old[head] === now[head]) head++;
  while (head + tail < shorter && old.at(-1 - tail) === now.at(-1 - tail)) tail++;
  return [
    ...marked('same', old.slice(0, head)),
    ...align(old.slice(head, old.length - tail), now.slice(head, now.length - tail)),
    ...marked('same', old.slice(old.length - tail)),
  ];
}

const marked = (kind: ComparedLine['kind'], lines: string[]) =>
  lines.map((text) => ({ kind, text }));

function align(old: string[], now: string[]): ComparedLine[] {
  const lines: ComparedLine[] = [];
  let [row, column] = [0, 0];
  if (old.length * now.length <= CELLS_MAX) {
    const common = commonLengths(old, now);
    while (row < old.length && column < now.length) {
      const kind =
        old[row] === now[column]
          ? 'same'
          : common(row + 1, column) >= common(row, column + 1)
            ? 'removed'
            : 'added';
      lines.push({ kind, text: kind === 'added' ? now[column] : old[row] });
      if (kind !== 'added') row++;
      if (kind !== 'removed') column++;
    }
  }
  return [...lines, ...marked('removed', old.slice(row)), ...marked('added', now.slice(column))];
}

/** Returns a table of how many lines the texts have in common from each pair of positions on. */
function commonLengths(old: string[], now: string[]) {
  const width = now.length + 1;
  const table = new Uint16Array((old.length + 1) * width);
  const at = (row: number, column: number) => table[row * width + column];
  for (let row = old.length - 1; row >= 0; row--) {
    for (let column = now.length - 1; column >= 0; column--) {
      table[row * width + column] =
        old[row] === now[column]
          ? at(row + 1, column + 1) + 1
          : Math.max(at(row + 1, column), at(row, column + 1));
    }
  }
  return at;
}
