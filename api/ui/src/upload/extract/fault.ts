export const ITEMS_MAX = 100_000;
export const EXTRACTED_BYTES_MAX = 1e12;

export type FaultKind =
  | 'damaged'
  | 'damaged-member'
  | 'split'
  | 'encrypted'
  | 'unknown-method'
  | 'outside'
  | 'long-name'
  | 'too-many'
  | 'too-large';

/** The reason why an archive is not extracted. `wording.ts` has the sentences. */
export class ZipFault extends Error {
  constructor(
    readonly kind: FaultKind,
    /** The name of the member that has the fault. */
    readonly member = '',
  ) {
    super(kind);
  }
}
