import { diffArrays } from 'diff';

export interface ComparedLine {
  kind: 'same' | 'removed' | 'added';
  text: string;
}

/** Compares two texts by lines. After `timeout` milliseconds, all lines count as replaced. */
export function compareLines(before: string, after: string, timeout = 1000): ComparedLine[] {
  const old = before.split('\n');
  const now = after.split('\n');
  const runs = diffArrays(old, now, { timeout }) ?? [
    { value: old, removed: true, added: false },
    { value: now, removed: false, added: true },
  ];
  return runs.flatMap(({ value, removed, added }) =>
    value.map((text) => ({ kind: removed ? 'removed' : added ? 'added' : 'same', text })),
  );
}
