import { execFile } from 'node:child_process';
import type { Schema } from '../../src/core/schema';
import type { Client } from './client';
import { binary, Cluster } from './cluster';
import { freePorts } from './start';

/** Returns the first of two ports for a provider or a directory. */
export const sparePort = async () => Number(process.env.SKEP_TEST_PORT) + 20 || freePorts(2);

/** Runs `skep connector`, and returns its output, after `failed: ` if it fails. */
export const connector = (...words: string[]) =>
  new Promise<string>((resolve) => {
    const all = ['connector', ...words, '--config', new Cluster().nodes[0].config];
    execFile(binary(), all, (error, output, errors) =>
      resolve(error ? `failed: ${errors}` : output),
    );
  });

export async function accountOf(admin: Client, login: string) {
  const user = (await admin.call('GET', `/a/user/${login}`)) as Schema<'idmUser'>;
  const roles = user.Roles?.filter((role) => !role.UserRole && !role.GroupRole);
  return {
    roles: roles?.map((role) => role.Label).sort(),
    profile: user.Attributes.profile,
    email: user.Attributes.email,
    disabled: !!user.Attributes.locks,
  };
}

/** Returns the status of one WebDAV request. */
export async function davStatus(login: string, password: string) {
  const authorization = `Basic ${Buffer.from(`${login}:${password}`).toString('base64')}`;
  const request = { method: 'PROPFIND', headers: { authorization, depth: '0' } };
  return (await fetch(`${new Cluster().nodes[0].api}/dav/`, request)).status;
}
