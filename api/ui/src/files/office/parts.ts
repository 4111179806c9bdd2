// The parts of an office document, which is a zip archive of XML files.

import JSZip from 'jszip';
import type { Omission, Refusal } from './messages';

const MARKUP_BYTES_MAX = 32 << 20;
const UNPACKED_BYTES_MAX = 256 << 20;
/** The start of a compound file, in which Office wraps a document that has a password. */
const COMPOUND_FILE = 0xd0cf11e0;

export class Refused extends Error {
  constructor(readonly refusal: Refusal) {
    super(refusal);
  }
}

type Scope = Element | undefined;

/** Finds descendants in any namespace, because each format has several. */
export const all = (scope: Scope, name: string) => [...(scope?.querySelectorAll(name) ?? [])];
export const first = (scope: Scope, name: string) => scope?.querySelector(name) ?? undefined;
export const attribute = (element: Scope, name: string) =>
  [...(element?.attributes ?? [])].find(({ localName }) => localName === name)?.value;
export const isSet = (element: Scope, name: string) =>
  /^(1|true)$/.test(attribute(element, name) ?? '');

/** Returns the id by which an element refers to another part. */
export const relationOf = (element: Element) =>
  [...element.attributes].find(({ prefix, localName }) => prefix && localName === 'id')?.value;

export interface MainPart {
  root: Element;
  /** The paths of the parts that it refers to. */
  related: Map<string | undefined, string>;
}

export class Parts {
  readonly omissions = new Set<Omission>();

  private constructor(private readonly zip: JSZip) {}

  static async open(bytes: ArrayBuffer) {
    if (new DataView(bytes).getUint32(0) === COMPOUND_FILE) throw new Refused('locked');
    const zip = await JSZip.loadAsync(bytes);
    // JSZip has no public way to learn a size before unpacking.
    const sizeOf = (part: object) =>
      (part as { _data: { uncompressedSize?: number } })._data.uncompressedSize ?? 0;
    const total = (names: RegExp) =>
      zip.file(names).reduce((sum, part) => sum + (sizeOf(part) >>> 0), 0);
    if (total(/\.xml$/) > MARKUP_BYTES_MAX || total(/./) > UNPACKED_BYTES_MAX)
      throw new Refused('large');
    const parts = new Parts(zip);
    if (first(await parts.optional('META-INF/manifest.xml'), 'encryption-data'))
      throw new Refused('locked');
    return parts;
  }

  has = (names: RegExp) => this.zip.file(names).length > 0;

  /** Reads a part. Its name may differ in case from the one by which it is referred to. */
  async optional(path = '') {
    const isWanted = (name: string) => name.toLowerCase() === path.toLowerCase();
    const part = this.zip.file(path) ?? this.zip.filter(isWanted).at(0);
    const text = await part?.async('string');
    if (text === undefined) return;
    const parsed = new DOMParser().parseFromString(text.trimStart(), 'application/xml');
    if (parsed.querySelector('parsererror')) throw new Refused('damaged');
    return parsed.documentElement as Element;
  }

  async required(path?: string) {
    const root = await this.optional(path);
    if (!root) throw new Refused('damaged');
    return root;
  }

  /** Returns the paths that a part refers to, both by id and by the last word of their type. */
  async relations(path: string) {
    const list = await this.optional(path.replace(/[^/]*$/, '_rels/$&.rels'));
    const paths = new Map<string | undefined, string>();
    for (const relation of all(list, 'Relationship:not([TargetMode=External])')) {
      const { pathname } = new URL(attribute(relation, 'Target') ?? '', `file:///${path}`);
      for (const key of [attribute(relation, 'Id'), attribute(relation, 'Type')?.split('/').pop()])
        paths.set(key, decodeURIComponent(pathname.slice(1)));
    }
    return paths;
  }

  /** Returns the main part, wherever it lies, or `undefined` if this is not Office Open XML. */
  async main(): Promise<MainPart | undefined> {
    const path = (await this.relations('')).get('officeDocument');
    if (path === undefined) return;
    return { root: await this.required(path), related: await this.relations(path) };
  }
}
