// Keeps time travel on one folder, although that had other paths at other times.

import { encodePath, get } from '../../core/api';
import { folderUrl, navigate } from '../../core/router.svelte';
import type { LiveFolder } from '../folder.svelte';
import { parentOf } from '../item';

/** Returns the path at `at` of what had `path` at `from`, or `path` if that is not known. */
const pathAt = (path: string, from: string, at: string) =>
  get<{ Path: string }>(`/a/skep/follow/${encodePath(path)}?${new URLSearchParams({ from, at })}`)
    .then(({ Path }) => Path)
    .catch(() => path);

/** Changes the address when the instant needs it. The result holds the folder's present path. */
export function followFolder(path: string, at: () => string, folder: LiveFolder) {
  const present = $state({ path });
  if (!parentOf(path)) return present;
  /** The last instant at which the folder was shown. */
  let seenAt: string | undefined;
  const hasFailed = $derived(!!folder.error);

  if (at()) void pathAt(path, at(), '').then((now) => (present.path = now));

  $effect(() => {
    seenAt = folder.listing?.folder.at ?? seenAt;
  });

  $effect(() => {
    const to = at();
    // An address may name the folder as it is called today.
    const from = seenAt ?? (hasFailed ? '' : to);
    let isCurrent = true;
    if (from !== to)
      void pathAt(path, from, to).then((then) => {
        if (isCurrent && then !== path) navigate(folderUrl(then, to), { replace: true });
      });
    return () => (isCurrent = false);
  });
  return present;
}
