// These tests need no browser.
import { expect, test } from '@playwright/test';
import { windowOf } from '../src/files/list/window';
import { compareLines } from '../src/files/preview/difference';

test('every part of a list of a million lines can be scrolled to', () => {
  const list = { lines: 1_000_000, lineHeight: 40, height: 600, scrollTop: 4000 };
  for (const line of [0, 123_456, 999_999]) {
    const scrollTop = windowOf(list).scrollTopFor(line);
    const view = windowOf({ ...list, scrollTop });
    expect(view.first <= line && line < view.end).toBe(true);
    expect(view.offsetOf(line) - scrollTop).toBeGreaterThan(-1);
    expect(view.offsetOf(line) - scrollTop).toBeLessThan(561);
    expect(view.scrollHeight).toBeLessThan(2 ** 24);
  }
});

test('a comparison contains both texts', () => {
  const texts = ['', 'a', 'aa', 'abc', 'cba', 'abcabba', 'cbabac'].map((text) =>
    [...text].join('\n'),
  );
  for (const before of texts) {
    for (const after of texts) {
      const without = (kind: string) =>
        compareLines(before, after)
          .flatMap((line) => (line.kind === kind ? [] : line.text))
          .join('\n');
      expect([without('added'), without('removed')]).toEqual([before, after]);
    }
  }
});
