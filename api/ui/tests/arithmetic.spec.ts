// These tests need no browser.
import { expect, test } from '@playwright/test';
import { windowOf } from '../src/files/list/window';
import type { Item } from '../src/files/item';
import { BY_NAME, sorting } from '../src/files/order';
import { compareLines } from '../src/files/preview/difference';
import { readExif } from '../src/files/preview/exif';
import { ticksIn } from '../src/files/time/ticks';
import { withExif } from './support/photo';

test('EXIF is read in both byte orders, and damage never throws', () => {
  for (const order of ['LE', 'BE'] as const) {
    const photo = new Uint8Array(withExif(Buffer.from([0xff, 0xd8]), order));
    expect(readExif(photo.buffer)).toMatchObject({
      model: 'Hive One',
      iso: 400,
      exposureSeconds: 0.004,
    });
    for (const at of photo.keys()) {
      readExif(photo.slice(0, at).buffer);
      for (const byte of [0, 255]) readExif(photo.with(at, byte).buffer);
    }
  }
});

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

test('the rail has labels at round local times', () => {
  const at = (time: string) => new Date(time).getTime();
  const ticks = (from: string, to: string, hours: number) =>
    ticksIn({ from: at(from), to: at(to), gap: hours * 3_600_000 }).map((tick) => tick.at);
  expect(ticks('2027-01-02T14:17', '2027-01-03T06:03', 4)).toEqual(
    ['2027-01-02T18:00', '2027-01-03T00:00', '2027-01-03T06:00'].map(at),
  );
  expect(ticks('2027-01-02T14:17', '2027-01-02T17:03', 4)).toEqual([at('2027-01-02T15:00')]);
  expect(ticks('2026-08-20T14:17', '2027-02-03T06:03', 1500)).toEqual(
    ['2026-10-01T00:00', '2027-01-01T00:00'].map(at),
  );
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

test('a comparison that takes too long shows both texts', () => {
  const lines = [...Array(5000).keys()];
  const runs = compareLines(`same\n${lines.join('\n')}`, `same\n${lines.reverse().join('\n')}`, 1);
  const texts = runs.filter(({ text }) => text === 'same');
  expect(texts.map(({ kind }) => kind)).toEqual(['removed', 'added']);
});

test('sorting in steps gives the natural order of Intl', () => {
  const { compare } = new Intl.Collator('en', { numeric: true, sensitivity: 'base' });
  const names = Array.from(
    { length: 9000 },
    (_, index) =>
      `${'aÉBe'[index % 4]} ${'0'.repeat(index % 3)}${(index * 7919) % 5003}${index % 5 ? '' : 'x'}`,
  );
  for (const given of [names, names.toSorted(), names.toSorted(compare).reverse()]) {
    const steps = sorting(
      given.map((name) => ({ name }) as Item),
      BY_NAME,
    );
    let step = steps.next();
    while (!step.done) step = steps.next();
    expect(step.value.map(({ name }) => name)).toEqual(given.toSorted(compare));
  }
});
