import type { Client } from './client';

interface Share {
  Uuid: string;
  Slug: string;
  LinkUrl: string;
}

export const createLink = (owner: Client, Path: string, Permissions: string[]) =>
  owner.call('PUT', '/a/share/link', {
    ShareLink: { RootNodes: [{ Path }], Permissions },
  }) as Promise<Share>;

/** Creates the cell "Piers", whose members can edit. */
export function createCell(owner: Client, paths: string[], ...members: { uuid: string }[]) {
  const Actions = ['read', 'write'].map((Name) => ({ Name, Value: '1' }));
  const ACLs = Object.fromEntries(members.map(({ uuid }) => [uuid, { Actions }]));
  const Room = { Label: 'Piers', RootNodes: paths.map((Path) => ({ Path })), ACLs };
  return owner.call('PUT', '/a/share/cell', { Room }) as Promise<Share>;
}

export async function createTeam(owner: Client, ...members: Client[]) {
  const uuid = crypto.randomUUID();
  await owner.call('PUT', `/a/role/${uuid}`, { Label: 'Surveyors', IsTeam: true });
  await owner.call('PATCH', `/a/skep/team/${uuid}/members`, {
    Add: members.map(({ uuid }) => uuid),
  });
  return { uuid };
}

/** Returns the rows of a visibility that lets somebody see and edit. */
export const editableBy = ({ uuid }: Client) =>
  ['READ', 'WRITE'].map((Action) => ({ Subject: `user:${uuid}`, Action, Effect: 'allow' }));
