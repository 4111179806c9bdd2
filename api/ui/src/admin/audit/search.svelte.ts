// A search of the audit log that grows at both ends: by new events, and by older pages.

import { pause, query } from '../../core/api';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';

/** An event, with the names of the ids that it mentions. */
export type AuditEvent = Schema<'logLogMessage'> & { names: Record<string, string | undefined> };

const PAGE_SIZE = 100;
const EVENTS_MAX = 2000;
const POLL_MS = 2000;

export const FIELDS = {
  Msg: t`Text`,
  UserName: t`Person`,
  Action: t`Action`,
  NodePath: t`Item`,
  RemoteAddress: t`IP address`,
  Protocol: t`Protocol`,
  UserAgent: t`App`,
  SpanUuid: t`Request ID`,
};
export const PROTOCOLS: Record<string, string> = {
  rest: t`REST and this page`,
  webdav: 'WebDAV',
  s3: 'S3',
  link: t`Public link`,
  web: t`Sign-in and basic pages`,
  socket: t`Events and chat`,
  none: t`Command line and cluster`,
};
export class AuditSearch {
  events = $state.raw<AuditEvent[]>();
  older = $state<string | null>();
  error = $state.raw<unknown>();
  readonly isFull = $derived((this.events?.length ?? 0) >= EVENTS_MAX);

  #text: string;
  #newest?: string;
  #stop = new AbortController();

  constructor(text: string) {
    this.#text = text;
  }

  /** Starts following the log, and returns the function that stops it. */
  follow() {
    void this.#poll();
    return () => this.#stop.abort();
  }

  async loadOlder() {
    const page = await this.#load({ Cursor: this.older });
    if (!page) return;
    this.older = page.Cursor;
    this.#newest ??= page.Live;
    this.#show([...(this.events ?? []), ...page.Logs]);
  }

  async #poll() {
    for (await pause(0); !this.#stop.signal.aborted; await pause(POLL_MS)) {
      if (!this.events) await this.loadOlder();
      else if (!document.hidden) await this.#loadNewer();
    }
  }

  async #loadNewer() {
    const page = await this.#load({ After: this.#newest });
    this.#newest = page?.Live ?? this.#newest;
    if (page?.Logs.length) this.#show([...page.Logs, ...this.events!]);
  }

  async #load(position: object) {
    try {
      const page = await query<Schema<'restLogMessageCollection'>>(
        '/a/log/audit',
        { Query: this.#text, Size: PAGE_SIZE, ...position },
        { signal: this.#stop.signal },
      );
      this.error = undefined;
      return { ...page, Logs: page.Logs.map((line) => ({ ...line, names: page.Names ?? {} })) };
    } catch (error) {
      this.error = error;
    }
  }

  #show(events: AuditEvent[]) {
    this.events = [...new Map(events.map((event) => [event.Id, event])).values()].slice(
      0,
      EVENTS_MAX,
    );
  }
}
