// The messages between the page and the sandboxed frame that draws a document.

import type { SwipeKey } from '../preview/swipe';

/** A kind of content that a document has and its preview lacks. */
export type Omission =
  'layout' | 'drawings' | 'comments' | 'hidden' | 'text' | 'formulas' | 'rules' | 'rest';

export type Refusal = 'damaged' | 'large' | 'locked';

export interface OfficeFile {
  /** The bytes of a document, or the decoded text of a CSV file. */
  content: ArrayBuffer | string;
  name: string;
  extension: string;
  locale: string;
}

/** A text or an element of the drawn document. */
export type Drawn = string | { tag: string; attributes: Record<string, string>; children: Drawn[] };

export interface Printout {
  content: Drawn;
  styles: string[];
}

/** The port gets a `Printout`, or `undefined` if the document is too large. */
export type ToFrame = { file: OfficeFile } | { sheet: number } | { printout: MessagePort };

export type FromFrame =
  | { kind: 'shown'; sheets: string[]; omissions: Omission[] }
  | { kind: 'refused'; refusal: Refusal }
  | { kind: 'swipe'; key: SwipeKey }
  | { kind: 'print' }
  | { kind: 'escape' };
