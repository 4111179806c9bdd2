// The messages between the page and the sandboxed frame that draws a document.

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

export type ToFrame = { file: OfficeFile } | { sheet: number };

export type FromFrame =
  | { kind: 'shown'; sheets: string[]; omissions: Omission[] }
  | { kind: 'refused'; refusal: Refusal }
  | { kind: 'escape' };
