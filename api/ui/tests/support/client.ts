// Calls REST and WebDAV directly, to prepare a test and to verify what the page did.
import { randomBytes } from 'node:crypto';
import { Cluster, waitUntil } from './cluster';

/** Returns a name that no other test uses. */
export function unique(prefix: string): string {
  return `${prefix}-${randomBytes(3).toString('hex')}`;
}

export class Client {
  constructor(
    readonly login: string,
    readonly password: string,
    readonly name = login,
    readonly uuid = '',
  ) {}

  /** Sends a request to the first running node, and waits out elections. */
  async send(method: string, path: string, body?: string | Uint8Array, headers = {}) {
    const { api } = new Cluster().nodes.find((node) => node.pid)!;
    const authorization = `Basic ${btoa(`${this.login}:${this.password}`)}`;
    const request = { method, body: body as BodyInit, headers: { authorization, ...headers } };
    let response!: Response;
    await waitUntil(`${path} is available`, async () => {
      response = await fetch(api + path, request);
      if (response.status === 504 && 'idempotency-key' in headers) return false;
      return response.status !== 503 && response.status !== 429;
    });
    return response;
  }

  async call(method: string, path: string, json?: unknown, extra = {}) {
    const headers = { 'content-type': 'application/json', ...extra };
    const response = await succeeded(this.send(method, path, JSON.stringify(json), headers));
    return JSON.parse((await response.text()) || '{}');
  }

  async put(path: string, body: string | Uint8Array) {
    await succeeded(this.send('PUT', dav(path), body));
  }

  async mkdir(path: string) {
    await succeeded(this.send('MKCOL', dav(path)));
  }

  async get(path: string): Promise<Buffer> {
    return Buffer.from(await (await succeeded(this.send('GET', dav(path)))).arrayBuffer());
  }

  /** Creates a standard user whose name and login begin with `firstName`. */
  async createUser(firstName: string): Promise<Client> {
    const name = unique(firstName);
    const [login, password] = [name.toLowerCase(), unique('a long password')];
    const { Uuid } = await this.call('PUT', `/a/user/${login}`, {
      Login: login,
      Password: password,
      Attributes: { displayName: name, profile: 'standard' },
    });
    return new Client(login, password, name, Uuid);
  }
}

function dav(path: string): string {
  return `/dav/${path.split('/').map(encodeURIComponent).join('/')}`;
}

async function succeeded(pending: Promise<Response>): Promise<Response> {
  const response = await pending;
  if (!response.ok) throw new Error(`${response.url}: ${response.status} ${await response.text()}`);
  return response;
}
