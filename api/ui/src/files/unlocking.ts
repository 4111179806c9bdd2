// Releases one's own lock on a file, or asks before it breaks another.

import { del, encodePath } from '../core/api';
import { confirm } from '../core/overlays.svelte';
import { session } from '../core/session.svelte';
import { t } from '../language/language';
import { displayNameOf } from '../people/names.svelte';
import { changed } from './changes';
import { isInEditor, lockedBy, type Item } from './item';
import { setNote } from './operations';

export async function unlock(item: Item) {
  if (lockedBy(item) === session.user.login) return setNote([item], 'content_lock', '');
  const text = isInEditor(item)
    ? t`It is open in the office editor, or the editor has stopped without closing it. Anybody who is still editing can go on saving while nobody else changes or opens the file. After that, their work is kept as a conflicting version. It can be lost if the file is deleted, or locked by another program.`
    : t`${displayNameOf(lockedBy(item))} locked it and may still be working on it.`;
  if (await confirm({ title: t`Unlock ${item.name}?`, text, action: t`Unlock` })) {
    await del(`/a/skep/locks/${encodePath(item.path)}`);
    changed(item.path);
  }
}
