import { formatBytes, formatNumber } from '../../core/format';
import { t } from '../../language/language';
import { EXTRACTED_BYTES_MAX, ITEMS_MAX, ZipFault, type FaultKind } from './fault';

const NAME_SHOWN_MAX = 120;

const SENTENCES: Record<FaultKind, (name: string) => string> = {
  damaged: () => t`This isn’t a zip archive, or it is damaged or incomplete.`,
  'damaged-member': () =>
    t`This file wasn’t stored: it is damaged in the archive, or the archive has been replaced.`,
  split: () => t`This is one part of a split archive. Extract it on your computer.`,
  encrypted: () => t`This archive needs a password. Extract it on your computer.`,
  'unknown-method': (name) =>
    t`“${name}” is compressed in a way that browsers can’t read. Extract the archive on your computer.`,
  outside: (name) =>
    t`This archive isn’t safe to extract: “${name}” would end up outside the folder.`,
  'long-name': (name) => t`The name or path of “${name}” is too long.`,
  'too-many': () => t`This archive has more than ${formatNumber(ITEMS_MAX)} items.`,
  'too-large': () => t`This archive’s files take more than ${formatBytes(EXTRACTED_BYTES_MAX)}.`,
};

/** Gives a fault its sentence, and returns other errors as they are. */
export function worded(error: unknown) {
  if (!(error instanceof ZipFault)) return error;
  const { kind, member } = error;
  const name = member.length > NAME_SHOWN_MAX ? `${member.slice(0, NAME_SHOWN_MAX)}…` : member;
  return new Error(SENTENCES[kind](name), { cause: error });
}
