// Remembers where each list was left, so that every way back to it ends there.

import { route } from '../../core/router.svelte';

const PLACES_MAX = 200;

interface Place {
  scrollTop: number;
}

const places = new Map<string, Place>();

/**
 * Starts a visit of the current address, whose list keeps `place` up to date. After Back, Forward
 * or a step up, `left` is the place of the last visit. `child` names the folder that a step up left.
 */
export function beginVisit() {
  const { parts, earlierParts, query } = route;
  const key = parts.join('/');
  const isAbove = parts[0] === 'f' && earlierParts.join('/').startsWith(`${key}/`);
  const name = earlierParts[parts.length];
  // A link to an item leads to that item.
  const isUp = isAbove && (route.isRevisited || (query.get('item') ?? name) === name);
  const left = isUp || route.isRevisited ? places.get(key) : undefined;
  const place: Place = { scrollTop: 0, ...left };
  places.delete(key);
  places.set(key, place);
  if (places.size > PLACES_MAX) places.delete(places.keys().next().value!);
  return { place, left, child: isUp ? name : undefined };
}
