import { encodePath, get } from './api';

/** Looks up the id of the item at a path that somebody typed. */
export async function idAt(path: string) {
  const trimmed = path.split('/').filter(Boolean).join('/');
  return (await get<{ Node: { Uuid: string } }>(`/a/tree/stat/${encodePath(trimmed)}`)).Node.Uuid;
}
