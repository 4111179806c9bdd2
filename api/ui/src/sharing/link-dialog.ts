// Loads the dialog of a public link on demand, because the first screen does not need it.

import { openDialog, report } from '../core/overlays.svelte';
import type { Item } from '../files/item';
import { t } from '../language/language';
import type { Link } from './shares';

export const openLinkDialog = (of: { item: Item } | { link: Link }) =>
  report(t`That didn't work`, async () =>
    openDialog((await import('./LinkDialog.svelte')).default, of),
  );
