// What happened in a folder. Stamps are microseconds since the Unix epoch, by the cluster's clock.

import { encodePath, get } from '../../core/api';
import { formatWhen, plural } from '../../core/format';
import { resource } from '../../core/resource.svelte';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';
import { displayNameOf } from '../../people/names.svelte';
import { watchFolder } from '../changes';
import { isWithin, labelOf, parentOf, RECYCLE_BIN, type Item } from '../item';
import { ifMissing, list } from '../listing';

export type Change = Schema<'skepRecentChange'>;
export type FolderHistory = ReturnType<typeof folderHistory>;

interface Difference {
  kind: 'changed' | 'moved' | 'deleted';
  icon: string;
  text: string;
}

export const SECOND = 1_000_000;

export const stampOf = (at: string) => Math.round(Number(at) * SECOND) || Date.parse(at) * 1000;
export const instantOf = (stamp: number) => String(Math.round(stamp)).replace(/\d{6}$/, '.$&');
export const authorOf = (change?: Change) => displayNameOf(change?.Login ?? '');
export const isDeletion = ({ From, To }: Change) =>
  !!From && (!To || To.includes(`/${RECYCLE_BIN}/`));

/** Adds the changes that a folder has had under a former path, as if it had its present one. */
async function recentOf(path: string, former: string, signal: AbortSignal) {
  const load = (folder: string) =>
    get<Schema<'skepRecentChanges'>>(`/a/skep/recent/${encodePath(folder)}`, { signal });
  const recent = await load(path);
  if (former === path) return recent;
  const { Changes } = await load(former);
  const arrivedAt = recent.Changes.findLast(({ From, To }) => From && To === path)?.Stamp;
  const moved = (it?: string | null) =>
    it && isWithin(it, former) ? path + it.slice(former.length) : it;
  const earlier = Changes.filter(({ Stamp }) => Stamp < (arrivedAt ?? Infinity)).map((change) => ({
    ...change,
    From: moved(change.From),
    To: moved(change.To),
  }));
  const all = [...earlier, ...recent.Changes].sort((one, other) => one.Stamp - other.Stamp);
  return { ...recent, Changes: all };
}

/** `path` is the folder's present path, and `shownPath` the one that it has at the instant. */
export function folderHistory(path: () => string, at: () => string, shownPath: () => string) {
  const isPast = $derived(!!at());
  const recent = resource((signal) => recentOf(path(), shownPath(), signal));
  const present = resource(async (signal) => {
    if (!isPast) return;
    const { items = [], stretch } =
      (await list(path(), { signal, mayPage: true }).catch(ifMissing)) ?? {};
    if (stretch) return;
    return {
      byId: new Map(items.map((item) => [item.id, item])),
      names: new Set(items.map(({ name }) => name)),
    };
  });
  const changes = $derived(recent.value?.Changes ?? []);
  const byId = $derived(Map.groupBy(changes, ({ Uuid }) => Uuid));
  const byMember = $derived(
    Map.groupBy(
      changes,
      ({ From, To }) =>
        (To && isWithin(To, path()) ? To : (From ?? '')).slice(path().length).split('/')[1],
    ),
  );

  $effect(() =>
    watchFolder(path(), () => Promise.all([recent.refresh(), present.refresh()]), 1000),
  );

  /** Returns how an item of the past differs from the present, if that is known. */
  function since(item: Item): Difference | undefined {
    if (!present.value) return;
    const isLater = ({ Stamp }: Change) => Stamp > stampOf(at());
    const now = present.value.byId.get(item.id);
    if (now && now.name !== item.name)
      return { kind: 'moved', icon: 'move', text: t`Renamed to ${now.name}` };
    if (!now && !present.value.names.has(item.name))
      return departure(byId.get(item.id)?.findLast((change) => change.From && isLater(change)));
    if (!now) return { kind: 'changed', icon: 'edit', text: t`Replaced or restored since` };
    const count = byMember.get(item.name)?.filter(isLater).length ?? 0;
    if (item.isFolder ? count === 0 : now.etag === item.etag) return;
    return {
      kind: 'changed',
      icon: 'edit',
      text:
        count && recent.value?.IsComplete ? t`${plural(count, 'change')} since` : t`Changed since`,
    };
  }

  return {
    get changes() {
      return changes;
    },
    get now() {
      return recent.value?.Now ?? Date.now() * 1000;
    },
    /** The stamp before which contents may have been pruned, or 0. */
    get keptSince() {
      return recent.value?.KeptSince ?? 0;
    },
    get isCompared() {
      return !!present.value;
    },
    since,
    isUnchanged: (item: Item) => present.value && (!item.isFolder || recent.value?.IsComplete),
    authorOf: (item: Item) => authorOf(byMember.get(item.name)?.at(-1)),
    countAdded(then: Item[]) {
      const known = new Set(then.flatMap(({ id, name }) => [id, name]));
      return [...(present.value?.byId.values() ?? [])].filter(
        ({ id, name }) => !known.has(id) && !known.has(name),
      ).length;
    },
  };
}

export function departure(change?: Change): Difference {
  if (!change) return { kind: 'deleted', icon: 'bin', text: t`Deleted or moved since` };
  if (!isDeletion(change))
    return { kind: 'moved', icon: 'move', text: t`Moved to ${labelOf(parentOf(change.To!))}` };
  return {
    kind: 'deleted',
    icon: 'bin',
    text: t`Deleted by ${authorOf(change) || 'Skep'} · ${formatWhen(change.Stamp / SECOND)}`,
  };
}
