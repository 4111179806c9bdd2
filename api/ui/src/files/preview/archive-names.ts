// Decodes the names in an archive. Older programs, and Windows, write them in the code page of
// their own machine and do not say which. The guess is the one whose result looks most like words.

import { decoderOf } from './code-pages';

/** A name is text if the archive declares it as Unicode, and otherwise its stored bytes. */
export type StoredName = string | Uint8Array;

interface CodePage {
  name: string;
  /** The browser languages whose speakers use it. They decide between equally good guesses. */
  languages?: RegExp;
  /** The frequent letters in lower case, or the ranges of first bytes of frequent characters. */
  usual: string | { firstBytes: [from: number, to: number][]; secondByteMin: number };
}

const SAMPLE_BYTES = 4096;
const WESTERN = 'àáâãäåæçèéêëíîïñóôõöøùúûüß';
const CENTRAL = 'áâăäąćčďéęěíîłľńňóöőřśšşťţúůüűýźżž';
const CYRILLIC = 'абвгдеёжзийклмнопрстуфхцчшщъыьэюяєії№';

// prettier-ignore
const CODE_PAGES: CodePage[] = [
  { name: 'IBM850', usual: WESTERN },
  { name: 'IBM437', usual: WESTERN },
  { name: 'IBM852', languages: /^(bs|cs|hr|hu|pl|ro|sk|sl|sq)\b/, usual: CENTRAL },
  { name: 'IBM857', languages: /^(az|tr)\b/, usual: 'âçğıİöşü' },
  { name: 'IBM775', languages: /^(et|lt|lv)\b/, usual: 'āąäčēėęģīįķļņõöšūųüž' },
  { name: 'IBM866', languages: /^(be|bg|ru|uk)\b/, usual: CYRILLIC },
  { name: 'IBM737', languages: /^el\b/, usual: 'αάβγδεέζηήθιίκλμνξοόπρσςτυύφχψωώ' },
  { name: 'windows-1252', usual: WESTERN },
  { name: 'windows-1250', usual: CENTRAL },
  { name: 'Shift_JIS', languages: /^ja\b/,
    usual: { firstBytes: [[0x81, 0x83], [0x88, 0x98]], secondByteMin: 0x40 } },
  // Korean bytes are also frequent Chinese characters, but seldom the other way round.
  { name: 'EUC-KR', languages: /^ko\b/,
    usual: { firstBytes: [[0xb0, 0xc8]], secondByteMin: 0xa1 } },
  { name: 'GBK', languages: /^zh(?!-(Hant|HK|MO|TW))\b/,
    usual: { firstBytes: [[0xa1, 0xa1], [0xa3, 0xa3], [0xb0, 0xd7]], secondByteMin: 0xa1 } },
  { name: 'Big5', languages: /^zh-(Hant|HK|MO|TW)\b/,
    usual: { firstBytes: [[0xa1, 0xa1], [0xa4, 0xc6]], secondByteMin: 0x40 } },
  { name: 'windows-1251', usual: CYRILLIC },
  { name: 'windows-874', languages: /^th\b/,
    usual: 'กขคงจชซญฐณดตถทธนบปผพฟภมยรลวศษสหอะัาำิีึืุูเแโใไ็่้์' },
  { name: 'IBM720', languages: /^(ar|fa|ur)\b/, usual: 'ءآأؤإئابةتثجحخدذرزسشصضطظعغفقكلمنهوىي' },
  { name: 'IBM862', languages: /^he\b/, usual: 'אבגדהוזחטיךכלםמןנסעףפץצקרשת' },
];

/** Each match is a sign of a wrong code page. */
const ODDITIES = [
  // A capital follows a small letter.
  /\p{Ll}(?![A-Z])\p{Lu}|(?![a-z])\p{Ll}[A-Z]/gu,
  // A word begins with two capitals.
  /\p{Lu}(?![A-Z])\p{Lu}\p{Ll}/gu,
  // Another script touches a Latin word.
  /[a-z](?!\p{sc=Latin})\p{L}|(?!\p{sc=Latin})\p{L}[a-z]/gu,
  // Three letters in a row have accents.
  /(?=(?:(?![a-zA-Z])\p{sc=Latin}){3})/gu,
];

/** The encodings among which a person can choose. */
export const NAME_ENCODINGS = [
  'UTF-8',
  ...CODE_PAGES.map(({ name }) => name),
  'EUC-JP',
  'windows-1258',
].sort();

/**
 * Decodes all names of one archive, in the `chosen` encoding or else in a guessed one. The returned
 * encoding is UTF-8 if there was nothing to guess.
 */
export function decodeNames(
  stored: StoredName[],
  chosen = '',
  languages: readonly string[] = navigator.languages,
) {
  const unclear = stored.filter(
    (name): name is Uint8Array => typeof name !== 'string' && name.some((byte) => byte > 127),
  );
  const invalid = unclear.filter((name) => !isUtf8(name));
  // Among many names in a code page, a few are valid UTF-8 by chance.
  const legacy = new Set(2 * invalid.length > unclear.length ? unclear : invalid);
  const encoding = chosen || (legacy.size ? guessEncoding([...legacy], languages) : 'UTF-8');
  const decodeLegacy = decoderOf(encoding);
  const decodeUtf8 = decoderOf('UTF-8');
  const names = stored.map((name) =>
    typeof name === 'string' ? name : (legacy.has(name) ? decodeLegacy : decodeUtf8)(name),
  );
  return { names, encoding };
}

const strictUtf8 = new TextDecoder('UTF-8', { fatal: true });

function isUtf8(bytes: Uint8Array) {
  try {
    strictUtf8.decode(bytes);
    return true;
  } catch {
    return false;
  }
}

function guessEncoding(names: Uint8Array[], languages: readonly string[]) {
  let room = SAMPLE_BYTES;
  const sample = names.filter((name, index) => (room -= name.length) > 0 || index === 0);
  const scored = CODE_PAGES.map((page) => {
    const isLocal = languages.some((tag) => page.languages?.test(tag));
    const text = sample.map(decoderOf(page.name)).join('/');
    return { name: page.name, faults: faultsOf(text, usualCharacters(page)) - (isLocal ? 0.5 : 0) };
  });
  return scored.sort((one, other) => one.faults - other.faults)[0].name;
}

function faultsOf(text: string, usual: string) {
  let faults = ODDITIES.reduce((sum, oddity) => sum + (text.match(oddity)?.length ?? 0), 0);
  for (const character of text) {
    if (character === '\ufffd') faults += 5;
    else if (character > '~' && !usual.includes(character))
      faults += /\p{L}/u.test(character) ? 1 : 2;
  }
  return faults;
}

function usualCharacters({ name, usual }: CodePage) {
  if (typeof usual === 'string') return usual + usual.toUpperCase();
  const bytes = [];
  for (const [from, to] of usual.firstBytes)
    for (let first = from; first <= to; first++)
      for (let second = usual.secondByteMin; second < 0xff; second++) bytes.push(first, second);
  return decoderOf(name)(Uint8Array.from(bytes));
}
