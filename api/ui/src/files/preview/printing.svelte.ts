// The open reader offers its whole document here, and `PrintButton.svelte` prints it. The reader
// itself cannot be printed: it scrolls, and draws only what is near the view.

import { t } from '../../language/language';

/** Makes the document for paper. Only one that is made at once serves the browser's own menu. */
export type Printable = { make: () => Node } | { prepare: (signal: AbortSignal) => Promise<Node> };

export const PRINTED_PAGES_MAX = 500;

export const printing = $state<{ offered?: Printable }>({});
let latest: Printable | undefined;

/** Offers a document until the returned function is called. */
export function offerPrint(printable: Printable) {
  printing.offered = latest = printable;
  return () => {
    if (latest === printable) printing.offered = latest = undefined;
  };
}

export const tooLargeToPrint = () =>
  new Error(t`This document is too large to print here. Download it to print it.`);

/** Returns a picture that gets a sheet of its own. */
export const sheetOf = (src: string) => Object.assign(new Image(), { src, className: 'paper' });
