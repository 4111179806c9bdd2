// Recognises an email address as people type it, or paste it from a mail program.

export interface TypedAddress {
  email: string;
  /** The name in front of `<address>`, or an empty text. */
  name: string;
  /** The rest of a list of addresses. */
  rest: string;
}

const ADDRESS = String.raw`[^\s@<>,;:"]+@[^\s@<>,;"]+\.[^\s@<>,;".]{2,}`;
const NAMED = String.raw`(?<name>"[^"]*"|[^<>@]*?)\s*<(?:mailto:)?(?<inside>${ADDRESS})>`;
const FIRST = new RegExp(
  String.raw`^(?:${NAMED}|(?:mailto:)?(?<bare>${ADDRESS})\.?)(?:[\s,;]+(?<rest>.*))?$`,
  'is',
);

/** Returns the address with which a text begins, if any. */
export function typedAddress(text: string): TypedAddress | undefined {
  // An input method may type the whole address in full-width letters.
  const found = FIRST.exec(text.normalize('NFKC').trim())?.groups;
  if (!found) return undefined;
  return {
    email: found.inside ?? found.bare,
    name: (found.name ?? '').replace(/^(["'])(.*)\1$/, '$2').trim(),
    rest: found.rest ?? '',
  };
}

/** Suggests a username with the organisation in it, which no colleague is likely to want. */
export const loginFor = (email: string) =>
  email.toLowerCase().replace(/@([^.]*).*/, (_, organisation: string) => `.${organisation}`);
