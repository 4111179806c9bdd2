// Lists the modules whose texts the visitor of a link can see in a preview.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const IMPORT = /(?:^\s*import (?!type)[^;]*?|import\()'(\.[^'?]*)'/gm;
/** The readers import these, but only members see their texts. */
const FOR_MEMBERS = /\/(core\/(api|format|(session|overlays)\.svelte)|files\/item)\.ts$/;

/**
 * @param {string} file
 * @param {Set<string>} found
 * @returns {Set<string>}
 */
export function readerModules(file = 'src/visitor/Visitor.svelte', found = new Set()) {
  if (found.has(file) || FOR_MEMBERS.test(file)) return found;
  found.add(file);
  for (const [, name] of readFileSync(file, 'utf8').matchAll(IMPORT)) {
    const path = join(dirname(file), name);
    const source = [path, `${path}.ts`].find((it) => /\.(ts|svelte)$/.test(it) && existsSync(it));
    if (source) readerModules(source, found);
  }
  return found;
}
