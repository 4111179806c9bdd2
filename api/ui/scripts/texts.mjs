// Fails if a template has words that bypass translation, or if a catalogue does not have exactly
// the texts of the source, with the same placeholders.

import { readFileSync, readdirSync } from 'node:fs';
import { parse } from 'svelte/compiler';
import { readerModules } from './reader-texts.mjs';

const SPOKEN =
  /^(aria-label|alt|label|title|subtitle|text|hint|placeholder|action|empty|error|prompt)$/;
const keys = new Set();
const readerKeys = new Set();
const readers = readerModules();

function note(file, key) {
  keys.add(key);
  if (readers.has(file)) readerKeys.add(key);
}

function complain(file, problem, text) {
  console.error(`${file}: ${problem} ${JSON.stringify(text)}`);
  process.exitCode = 1;
}

const isVerbatim = ({ type, name, attributes }) =>
  type === 'StyleDirective' ||
  (type === 'RegularElement' && name === 'code') ||
  attributes?.some?.(({ name }) => name === 'translate');

function visit(file, node, isSpoken) {
  if (!node || typeof node !== 'object') return;
  if (node.type === 'Attribute') isSpoken = SPOKEN.test(node.name);
  if (isVerbatim(node)) isSpoken = false;
  if (node.type === 'Text' && isSpoken && /[a-z]{2}/.test(node.data))
    complain(file, 'wrap in t``:', node.data.trim());
  if (node.tag?.name === 't')
    note(
      file,
      node.quasi.quasis
        .map(({ value }) => value.cooked)
        .reduce((key, part, index) => `${key}{${index - 1}}${part}`),
    );
  if (node.callee?.name === 'plural') {
    const [, one, many = `${one}s`] = node.arguments.map(({ value }) => value);
    note(file, `${one}|${many}`);
  }
  for (const child of Object.values(node)) visit(file, child, isSpoken);
}

const files = readdirSync('src', { recursive: true })
  .map((name) => `src/${name}`)
  .sort();
for (const file of files.filter((name) => /(?<!\.d)\.(ts|svelte)$/.test(name))) {
  const text = readFileSync(file, 'utf8');
  const { module, instance, fragment } = parse(
    file.endsWith('.ts') ? `<script module lang="ts">${text}</script>` : text,
    { modern: true },
  );
  visit(file, [module, instance, fragment], true);
}

const placeholders = (text) =>
  String(
    JSON.stringify(text)
      .match(/\{\d\}/g)
      ?.sort(),
  );

function compare(file, catalogue, keys) {
  for (const key of new Set([...keys, ...Object.keys(catalogue)])) {
    if (!keys.has(key)) complain(file, 'remove', key);
    else if (!catalogue[key]) complain(file, 'translate', key);
    else if (placeholders(key) !== placeholders(catalogue[key]))
      complain(file, 'keep the placeholders of', key);
  }
}

const read = (file) => JSON.parse(readFileSync(file, 'utf8'));
for (const file of files.filter((name) => /language\/[^/]*\.json$/.test(name)))
  compare(file, read(file), keys);

// A language that only the server speaks brings the texts of a link's previews along.
for (const name of readdirSync('../src/service/language')) {
  const file = `../src/service/language/${name}`;
  if (!files.includes(`src/language/${name}`)) compare(file, read(file).readers ?? {}, readerKeys);
}
