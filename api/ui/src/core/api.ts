// The REST client. It retries through other nodes.
//
// Invariant: all attempts of one change carry the same Idempotency-Key, so it takes effect once.

import { t } from '../language/language';
import { ApiError } from './errors';
import { connection, currentNode, leaveNode, pause, watchOf } from './nodes.svelte';
import { renewToken, session } from './session.svelte';

export { ApiError, hasCode, messageOf } from './errors';
export { pause };

export interface RequestOptions {
  /** A Blob or string is sent as it is, and everything else as JSON. */
  body?: unknown;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** Marks a POST that changes nothing. */
  onlyReads?: boolean;
  /** Changes the node or token after a failure, but leaves the retry to the caller. */
  once?: boolean;
  /** Marks a request whose 401 may mean a wrong password. A retry would count as another guess. */
  hasPassword?: boolean;
  onProgress?: (sentBytes: number) => void;
}

const RETRIES = 5;
const RETRIES_WHILE_UNKNOWN = 30;
const RETRY_AFTER_MS_MAX = 60_000;
/** After this time, a retry goes to the same node while the search for another goes on. */
const SEARCH_WAIT_MS = 3000;
const DOT_SEGMENT = /^[^?]*\/(\.|%2e){1,2}([/?]|$)/i;

export const get = <T>(path: string, options?: RequestOptions) =>
  json('GET')<T>(path, undefined, options);
export const query = <T>(path: string, body: unknown, options?: RequestOptions) =>
  post<T>(path, body, { ...options, onlyReads: true });
export const post = json('POST');
export const put = json('PUT');
export const patch = json('PATCH');
export const del = json('DELETE');

function json(method: string) {
  return <T>(path: string, body?: unknown, options?: RequestOptions): Promise<T> =>
    retrying(method, path, { ...options, body }, async (response) =>
      JSON.parse((await response.text()) || '{}'),
    );
}

/** Returns a successful response, or throws. */
export const request = (method: string, path: string, options: RequestOptions = {}) =>
  retrying(method, path, options, async (response) => response);

/** Sends a request and reads its response. It starts over if either is interrupted. */
export async function retrying<T>(
  method: string,
  path: string,
  options: RequestOptions,
  read: (response: Response) => Promise<T>,
): Promise<T> {
  // The browser resolves "..", so a crafted link or name could otherwise call any route.
  if (DOT_SEGMENT.test(path)) throw new ApiError(404, { Meta: { code: 'not-found' } });
  const changes = method !== 'GET' && !options.onlyReads;
  const headers = { ...(changes && { 'idempotency-key': randomId() }), ...options.headers };
  let [isUnknown, hasRenewed] = [false, false];
  try {
    for (let retry = 0; ; retry++) {
      const origin = currentNode();
      try {
        return await watchOf(origin).run((silence) => {
          const signal = AbortSignal.any([silence, options.signal ?? silence]);
          return attempt(origin, method, path, { ...options, headers, signal }, read);
        });
      } catch (error) {
        options.signal?.throwIfAborted();
        if (!(error instanceof ApiError || error instanceof TypeError)) throw error;
        const status = error instanceof ApiError ? error.status : 0;
        if (status === 401 && !hasRenewed) {
          hasRenewed = await renewToken().then(
            () => true,
            () => false,
          );
        } else if ([0, 502, 503, 504].includes(status) && !(error as ApiError).awaitsScan) {
          hasRenewed = false;
          await Promise.race([leaveNode(origin), pause(SEARCH_WAIT_MS)]);
        } else throw error;
        if (options.once || (options.hasPassword && status === 401)) throw error;
        if (changes && !isUnknown && [0, 502, 504].includes(status)) {
          isUnknown = true;
          connection.unsettled++;
        }
        if (retry >= (isUnknown ? RETRIES_WHILE_UNKNOWN : RETRIES)) {
          throw isUnknown ? new Error(t`It isn't known whether the change was saved`) : error;
        }
        await pauseAfter(error, retry, options.signal);
      }
    }
  } finally {
    if (isUnknown) connection.unsettled--;
  }
}

async function attempt<T>(
  origin: string,
  method: string,
  path: string,
  { body, onProgress, ...options }: RequestOptions & { signal: AbortSignal },
  read: (response: Response) => Promise<T>,
) {
  const isJson = body !== undefined && !(body instanceof Blob);
  const sent = {
    method,
    headers: {
      authorization: `Bearer ${session.token}`,
      ...(isJson && { 'content-type': 'application/json' }),
      ...options.headers,
    },
    body: body instanceof Blob || typeof body === 'string' ? body : JSON.stringify(body),
    signal: options.signal,
  };
  const response = await (onProgress
    ? fetchWithProgress(origin + path, sent, (bytes) => {
        watchOf(origin).hear();
        onProgress(bytes);
      })
    : fetch(origin + path, sent));
  watchOf(origin).hear();
  if (!response.ok) throw await ApiError.of(response);
  return read(response);
}

/** Sends with XMLHttpRequest, because `fetch` does not report an upload's progress. */
function fetchWithProgress(
  url: string,
  sent: { method: string; headers: object; body: Blob | string; signal: AbortSignal },
  onProgress: (bytes: number) => void,
) {
  return new Promise<Response>((resolve, reject) => {
    sent.signal.throwIfAborted();
    const call = new XMLHttpRequest();
    call.open(sent.method, url);
    for (const [name, value] of Object.entries(sent.headers)) call.setRequestHeader(name, value);
    call.upload.onprogress = (event) => onProgress(event.loaded);
    call.onloadend = () => {
      sent.signal.onabort = null;
      const headers = ['retry-after', 'x-request-id'].map((name): [string, string] => [
        name,
        call.getResponseHeader(name) ?? '',
      ]);
      if (call.status)
        resolve(new Response(call.responseText || null, { status: call.status, headers }));
      else reject(new TypeError('the connection failed'));
    };
    sent.signal.onabort = () => call.abort();
    call.send(sent.body);
  });
}

export const backoffMs = (retry: number) =>
  Math.min(250 * 2 ** retry, 4000) * (0.75 + Math.random() / 2);

/** Waits before a retry, at least as long as the server has asked. An abort ends the wait. */
export async function pauseAfter(error: unknown, retry: number, signal?: AbortSignal) {
  const askedMs = error instanceof ApiError ? Math.min(error.retryAfterMs, RETRY_AFTER_MS_MAX) : 0;
  signal?.throwIfAborted();
  await new Promise((resolve) => {
    signal?.addEventListener('abort', resolve, { once: true });
    setTimeout(resolve, Math.max(askedMs, backoffMs(retry)));
  });
  signal?.throwIfAborted();
}

/** Draws 128 bits. `crypto.randomUUID` is missing on plain HTTP. */
export const randomId = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

export const encodePath = (path: string) => path.split('/').map(encodeURIComponent).join('/');

export function saveUrl(href: string, download: string) {
  Object.assign(document.createElement('a'), { href, download }).click();
}

export function saveBlob(blob: Blob, name: string) {
  const url = URL.createObjectURL(blob);
  saveUrl(url, name);
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
