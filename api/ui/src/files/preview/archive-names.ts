// Decodes the names in an archive. Older programs, and Windows, write them in the code page of
// their own machine and do not say which, so the person chooses it.

import { decoderOf } from './code-pages';

/** A name is text if the archive declares it as Unicode, and otherwise its stored bytes. */
export type StoredName = string | Uint8Array;

export const NAME_ENCODINGS = [
  ...[850, 437, 852, 857, 775, 866, 737, 720, 862].map((number) => `IBM${number}`),
  ...[1252, 1250, 1251, 1258, 874].map((number) => `windows-${number}`),
  ...['Shift_JIS', 'EUC-JP', 'EUC-KR', 'GBK', 'Big5', 'UTF-8'],
];

/** Without a choice, undeclared names are read as UTF-8, in which a Mac and Linux write them. */
export function decodeNames(stored: StoredName[], chosen = '') {
  const decode = decoderOf(chosen || 'UTF-8');
  return stored.map((name) => (typeof name === 'string' ? name : decode(name)));
}

/** Returns the names that need a choice. */
export function notUnicode(stored: StoredName[]) {
  const decode = decoderOf('UTF-8');
  return stored.filter((name) => typeof name !== 'string' && decode(name).includes('\ufffd'));
}
