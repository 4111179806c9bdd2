// Asks before something goes to a place that a public link covers, unless the page says so already.

import { encodePath, get, hasCode } from '../core/api';
import { confirm } from '../core/overlays.svelte';
import type { Schema } from '../core/schema';
import { isWithin, labelOf } from '../files/item';
import { t } from '../language/language';

/** The folders that an access line on the screen calls public. */
export const announced = new Set<{ path: string }>();

/** Counts the links that the person may not see too, if they may write to the item. */
export const isPublic = (path: string, signal?: AbortSignal) =>
  get<Schema<'skepExposure'>>(`/a/skep/public/${encodePath(path)}`, { signal }).then(
    ({ IsPublic }) => IsPublic,
    (error) => {
      // Such a refusal will meet the change itself too, or comes from a node of the last release.
      if (hasCode(error, 'not-found', 'forbidden')) return false;
      throw error;
    },
  );

/** The person's answers for one action, which may reach many folders. Each is asked about once. */
export class Consent {
  #known = [...announced].map(({ path }) => path);
  #answers = new Map<string, Promise<boolean>>();

  /** Returns false if the person declines one of the paths. Outer folders must come first. */
  async isGivenFor(paths: string[]) {
    for (const path of paths) {
      if (this.#known.some((known) => isWithin(path, known))) continue;
      if (!this.#answers.has(path)) this.#answers.set(path, this.#ask(path));
      if (!(await this.#answers.get(path))) return false;
    }
    return true;
  }

  async #ask(path: string) {
    const needsQuestion = await isPublic(path).catch((error) => {
      this.#answers.delete(path);
      throw error;
    });
    if (!needsQuestion) return true;
    const agrees = await confirm({
      title: t`${labelOf(path)} is public`,
      text: t`A public link gives access. People without an account may open what you put there.`,
      action: t`Continue`,
    });
    if (agrees) this.#known.push(path);
    return agrees;
  }
}
