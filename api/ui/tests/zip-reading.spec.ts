// What an archive becomes when it is extracted. These tests need no browser.
import { randomBytes } from 'node:crypto';
import { expect, test } from '@playwright/test';
import JSZip from 'jszip';
import { decodeNames } from '../src/files/preview/archive-names';
import { ITEMS_MAX, ZipFault } from '../src/upload/extract/fault';
import { MemberReader } from '../src/upload/extract/member-reader';
import { planOf } from '../src/upload/extract/plan';
import { readTable, type ReadRange } from '../src/upload/extract/table';
import { zip, type Zipped } from './support/zip';

const rangesOf =
  (archive: Buffer): ReadRange =>
  (from, length) =>
    Promise.resolve(new Uint8Array(archive.subarray(from, from + length)).buffer);

async function plan(archive: Buffer, encoding = '', read = rangesOf(archive)) {
  const members = await readTable(read, archive.length);
  const stored = members.map(({ name }) => name);
  return planOf(members, decodeNames(stored, encoding));
}

async function extracted(archive: Buffer, encoding = '') {
  const texts: Record<string, string> = {};
  for (const { path, member } of (await plan(archive, encoding)).files) {
    const bytes = await new MemberReader(member).read(0, member.size);
    texts[path] = Buffer.from(bytes).toString();
  }
  return texts;
}

const named = (...names: string[]) => names.map((name): Zipped => ({ name }));
const faultOf = (work: Promise<unknown>) =>
  work.then(
    () => 'none',
    (error: unknown) => (error instanceof ZipFault ? error.kind : error),
  );

test('every form of archive gives the same files', async () => {
  const texts = { 'a.txt': 'comb '.repeat(50), 'in/Übersicht.txt': 'wax', empty: '' };
  const members = Object.entries(texts).map(([name, content]) => ({ name, content }));
  const streamed = new JSZip();
  for (const { name, content } of members) streamed.file(name, content);
  const hollow = zip(members);
  hollow.writeUInt16LE(8, hollow.lastIndexOf('PK\x01\x02') + 10);
  const forms = {
    plain: zip(members),
    stored: zip(members.map((member) => ({ ...member, method: 0 }))),
    'deflated without a byte': hollow,
    zip64: zip(members, { isZip64: true }),
    windows: zip(members.map((it) => ({ ...it, name: it.name.replace('/', '\\') }))),
    mac: zip([
      ...members.map((it) => ({ ...it, name: Buffer.from(it.name.normalize('NFD')) })),
      ...named('__MACOSX/', '__MACOSX/in/._Übersicht.txt', '.DS_Store', 'in/Icon\r'),
    ]),
    dotted: zip([{ name: '/' }, ...members.map((it) => ({ ...it, name: `./${it.name}` }))]),
    'one folder': zip(members.map((it) => ({ ...it, name: `Hive/${it.name}` }))),
    'behind a program': Buffer.concat([Buffer.alloc(999, 'x'), zip(members)]),
    streamed: await streamed.generateAsync({
      type: 'nodebuffer',
      compression: 'DEFLATE',
      streamFiles: true,
      comment: 'a comment',
    }),
  };
  for (const [form, archive] of Object.entries(forms))
    expect.soft(await extracted(archive), form).toEqual(texts);
  const [{ member }] = (await plan(forms.plain)).files;
  expect(member.modifiedMs).toBe(new Date(2021, 2, 3, 10, 20, 30).getTime());
});

test('no file takes the place of another, and empty folders are kept', async () => {
  const repeated = named('a.txt', 'a.txt', 'a (2).txt', 'b', 'b/c', 'é', 'e\u0301', 'tab\t');
  const folders = named('x/', 'x/y/', 'z\\', 'mac/.DS_Store');
  const special = [
    { name: 'link', content: '/etc', unixMode: 0o120777 },
    { name: 'unmarked', unixMode: 0o040755 },
  ];
  const { files, ...rest } = await plan(zip([...repeated, ...folders, ...special]));
  expect(files.map(({ path }) => path).join()).toBe(
    'a.txt,a (3).txt,a (2).txt,b (2),b/c,é,é (2),tab_',
  );
  expect(rest).toMatchObject({
    emptyFolders: ['x/y', 'z', 'mac', 'unmarked'],
    renamed: 4,
    links: 1,
  });
  // In Shift JIS, the second byte of 表 is a backslash.
  const japanese = zip([{ name: Buffer.from('835c8374836788ea9797955c', 'hex') }]);
  expect(await extracted(japanese, 'Shift_JIS')).toEqual({ ソフト一覧表: '' });
});

test('an archive that is unsafe, too large or unreadable is refused by its table', async () => {
  const good = zip([{ name: 'a', content: 'text' }]);
  const part = Buffer.from(good).fill(1, good.length - 18, good.length - 17);
  const outside = ['../a', 'a/../../b', 'a\\..\\b', '/etc/a', '\\\\host\\a', 'C:\\a', '..'];
  const refused: [string, Buffer][] = [
    ...outside.map((name): [string, Buffer] => ['outside', zip(named('fine', name))]),
    ['encrypted', zip([{ name: 'a', flags: 1 }])],
    ['unknown-method', zip([{ name: 'a', method: 9 }])],
    ['long-name', zip(named('n'.repeat(256)))],
    ['long-name', zip(named('d/'.repeat(300)))],
    ['too-large', zip([{ name: 'a', size: 2e12 }], { isZip64: true })],
    [
      'too-many',
      zip(named(...Array.from({ length: ITEMS_MAX / 100 + 1 }, (_, top) => top + '/d'.repeat(99)))),
    ],
    ['split', part],
    ['damaged', good.subarray(0, -1)],
    ['damaged', Buffer.alloc(0)],
  ];
  for (const [kind, archive] of refused) expect.soft(await faultOf(plan(archive))).toBe(kind);
});

test('a wrong size, checksum or byte never gives a file', async () => {
  const content = 'comb '.repeat(50);
  for (const method of [0, 8])
    for (const wrong of [{ crc: 1 }, { size: 249 }, { size: 251 }, { size: 0 }]) {
      const archive = zip([{ name: 'a', content, method, ...wrong }]);
      expect.soft(await faultOf(extracted(archive))).toBe('damaged-member');
    }
  const overlapping = zip([
    { name: 'a', content },
    { name: 'b', content, offset: 0 },
  ]);
  expect(await faultOf(extracted(overlapping))).toBe('damaged-member');
  const good = zip([{ name: 'a', content }], { isZip64: true });
  for (const at of good.keys()) {
    const texts = await extracted(Buffer.from(good).fill(255, at, at + 1)).catch((error) => {
      expect(error).toBeInstanceOf(ZipFault);
      return {};
    });
    for (const text of Object.values(texts)) expect(text).toBe(content);
  }
});

test('parts are read in any order, and a lost request is not taken for damage', async () => {
  const content = randomBytes(1_000_000);
  const archive = zip([{ name: 'a', content }]);
  const lost = new TypeError('the connection failed');
  let failsFrom = Infinity;
  const { files } = await plan(archive, '', (from, length) =>
    from > failsFrom ? Promise.reject(lost) : rangesOf(archive)(from, length),
  );
  const reader = new MemberReader(files[0].member);
  failsFrom = 500_000;
  expect(await faultOf(reader.read(600_000, 700_000))).toBe(lost);
  failsFrom = Infinity;
  for (const from of [0, 600_000, 900_000, 600_000, 5]) {
    const part = await reader.read(from, from + 200_000);
    expect(content.subarray(from, from + 200_000).equals(part)).toBe(true);
  }
});

test('the last part of a damaged file is withheld, and a paused file is not read ahead', async () => {
  const content = randomBytes(4_000_000);
  for (const method of [0, 8]) {
    const archive = zip([{ name: 'a', content, method, crc: 1 }]);
    let readBytes = 0;
    const { files } = await plan(archive, '', (from, length) => {
      readBytes += length;
      return rangesOf(archive)(from, length);
    });
    const paused = new MemberReader(files[0].member);
    await paused.read(0, 1000);
    expect(await faultOf(new MemberReader(files[0].member).read(3_999_999, 4_000_000))).toBe(
      'damaged-member',
    );
    expect(readBytes).toBeLessThan(5_000_000);
    paused.release();
  }
});
