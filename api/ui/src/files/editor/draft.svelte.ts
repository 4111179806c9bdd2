// A text that is being edited.
//
// Invariant: a save replaces only a version that the person has seen, and a failed save changes
// neither the file nor the draft. A file with bytes that its text cannot restore is never replaced.

import { hasCode, retrying } from '../../core/api';
import { session } from '../../core/session.svelte';
import { t } from '../../language/language';
import { decodeFile, type FileText } from '../content';
import { parentOf, splitName, type Item } from '../item';
import { ifMissing } from '../listing';
import { isOvertaken, storeFile } from './commands';
import { withEndsOf, withPlainEnds } from './line-ends';

const COPIES_MAX = 50;

export class Draft {
  item: Item;
  /** The version that was opened or last saved. */
  base: FileText;
  text: string;
  /** The encoding that the person has chosen, or an empty string. */
  chosen: string;
  /** The version that somebody else has saved meanwhile. */
  theirs = $state.raw<FileText>();
  error = $state.raw<unknown>();
  /** Counts how often the text was replaced by another reading of the file. */
  readings = $state(0);
  isSaving = $state(false);
  /** True if the file's encoding lacks a character of the text. */
  needsUnicode = $state(false);
  /** The workspace that took the copy, if the file's own folder did not. */
  copiedTo = $state('');
  readonly isChanged: boolean;

  constructor(item: Item, file: FileText, chosen: string) {
    this.chosen = $state(chosen);
    this.item = $state.raw(item);
    this.base = $state.raw(file);
    this.text = $state(withPlainEnds(file.Text));
    this.isChanged = $derived(this.text !== withPlainEnds(this.base.Text));
  }

  /** Reads the file again in another encoding, unless the person types meanwhile. */
  async readAs(encoding: string) {
    const { base, chosen } = this;
    this.chosen = encoding;
    try {
      const file = await decodeFile(this.item, undefined, encoding);
      if (this.chosen !== encoding) return;
      if (!file.Complete) throw new Error(t`Only texts of up to 1 MB can be edited here`);
      if (this.isChanged || this.base !== base) this.chosen = chosen;
      else {
        [this.base, this.text, this.error] = [file, withPlainEnds(file.Text), undefined];
        this.readings++;
      }
    } catch (error) {
      [this.chosen, this.error] = [chosen, error];
    }
  }

  save() {
    if (!this.base.Exact) return this.saveCopy();
    return this.#saveBy(async (bytes) => {
      try {
        return await storeFile(this.item.path, bytes, (this.theirs ?? this.base).Etag);
      } catch (error) {
        if (!isOvertaken(error)) throw error;
      }
      const current = await decodeFile(this.item, undefined, this.chosen).catch(ifMissing);
      if (!current?.Complete)
        throw new Error(t`The file has been moved, deleted or replaced. Save your text as a copy`);
      this.theirs = current;
    });
  }

  /** Stores the text beside the file or in the personal files, and continues with that copy. */
  saveCopy() {
    return this.#saveBy(async (bytes) => {
      try {
        return await this.#copyInto(parentOf(this.item.path), bytes);
      } catch (error) {
        const home = session.workspaces.find(({ isPersonal, canEdit }) => isPersonal && canEdit);
        if (!hasCode(error, 'forbidden', 'not-found', 'parent-not-found', 'locked')) throw error;
        if (!home)
          throw new Error(t`No copy can be saved here. Download your text`, { cause: error });
        const copy = await this.#copyInto(home.slug, bytes);
        this.copiedTo = home.label;
        return copy;
      }
    });
  }

  /** The mark tells programs that expect the old code page about the change. */
  saveAsUnicode() {
    this.base = { ...this.base, Encoding: 'UTF-8', Bom: true };
    this.chosen = '';
    return this.save();
  }

  async #copyInto(folder: string, bytes: Blob) {
    const { stem, extension } = splitName(this.item);
    for (let number = 2; ; number++) {
      try {
        return await storeFile(`${folder}/${stem} (${number})${extension}`, bytes);
      } catch (error) {
        if (!isOvertaken(error) || number === COPIES_MAX) throw error;
      }
    }
  }

  async #saveBy(store: (bytes: Blob) => Promise<Item | undefined>) {
    if (this.isSaving) return;
    [this.isSaving, this.needsUnicode, this.error] = [true, false, undefined];
    try {
      const file = { ...this.base, Text: withEndsOf(this.base.Text, this.text), Exact: true };
      const stored = await store(await this.#encode(file));
      if (stored)
        [this.item, this.base, this.theirs] = [stored, { ...file, Etag: stored.etag }, undefined];
    } catch (error) {
      this.error = error;
    }
    this.isSaving = false;
  }

  async #encode(body: FileText) {
    if (body.Encoding === 'UTF-8') return new Blob([body.Bom ? '\ufeff' : '', body.Text]);
    try {
      return new Blob([
        await retrying('POST', '/a/skep/text/encode', { body, onlyReads: true }, (answer) =>
          answer.arrayBuffer(),
        ),
      ]);
    } catch (error) {
      this.needsUnicode = hasCode(error, 'bad-request');
      throw error;
    }
  }
}
