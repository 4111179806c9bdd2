import { t } from '../language/language';
import { refusalText } from '../language/server';
import { formatBytes, formatMoment } from './format';
import { workspaceOf } from './session.svelte';

/** The body of a refusal. */
export interface RestError {
  Code?: string;
  Detail?: string;
  Meta?: Record<string, string>;
}

/** Removes the words about a batch from a refusal, because the person has never sent one. */
const withoutSteps = (detail = '') =>
  detail
    .replace(/(?<=^|: |\()(step \d+|Operations\[\d+\]): /g, '')
    .replace(/; the batch was not applied/, '')
    .replace(/ from the earlier steps; a batch .*/, '')
    .replace(/^this batch (involves .*); split it/, 'this $1')
    .replace(/ \(\)$/, '');

export class ApiError extends Error {
  readonly status: number;
  readonly code: string;
  readonly requestId: string;
  /** The time that the server asks to wait before the next attempt, or 0. */
  readonly retryAfterMs: number;
  /** True if a file waits for the virus scanner, which no quick retry mends. */
  readonly awaitsScan: boolean;

  constructor(status: number, body: RestError, headers = new Headers()) {
    super(
      withoutSteps(body.Detail) || t`The server couldn't handle the request (status ${status})`,
    );
    this.status = status;
    this.code = body.Meta?.code ?? '';
    this.awaitsScan = !!body.Meta?.scan;
    this.requestId = headers.get('x-request-id') ?? '';
    this.retryAfterMs = Number(headers.get('retry-after')) * 1000 || 0;
  }

  static async of(response: Response) {
    const body = await response.json().catch(() => ({}));
    return new ApiError(response.status, body, response.headers);
  }
}

export const hasCode = (error: unknown, ...codes: string[]) =>
  error instanceof ApiError && codes.includes(error.code);

/** Begins each path with the name of its workspace or cell, as the rest of the page does. */
const withLabels = (text: string) =>
  text.replace(
    /^[\w-]+(?=[/:@])|(?<=[\s"“„(])[\w-]+(?=\/)/g,
    (slug) => workspaceOf(slug)?.label ?? slug,
  );

const OVER_QUOTA =
  /(?:the workspace (\S+) )?would hold \d+ (?:stored )?bytes; its quota is (\d+), of which (\d+)/;

/** Returns a refusal with the names, sizes and times that the rest of the page shows. */
function refusalOf({ code, message }: ApiError) {
  const [, slug = '', quota, used] = OVER_QUOTA.exec(message) ?? [];
  if (quota) {
    const place = workspaceOf(slug)?.label;
    const why = t`There isn’t enough room: ${formatBytes(+used)} of ${formatBytes(+quota)} are used. Delete something or ask for more.`;
    return place ? `${place}: ${why}` : why;
  }
  return refusalText(code, message).replace(
    /(?<= )\d{4}-\d\d-\d\dT[\d:]{8}Z(?=[ ),;]|$)/g,
    (time) => formatMoment(Date.parse(time) / 1000),
  );
}

/** Returns a sentence for people. A leading path keeps its spelling. */
export function messageOf(error: unknown): string {
  if (error instanceof TypeError) return t`The server can't be reached. Check your connection.`;
  const message = error instanceof Error ? error.message : String(error);
  const text = error instanceof ApiError ? refusalOf(error) : message;
  return withLabels(text.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase())).replace(
    /[^.。]$/,
    '$&.',
  );
}
