// Fails if a translation of the server's texts no longer fits its Rust source, or if a page or a
// mail of the server has a text without translation.

import { readFileSync, readdirSync } from 'node:fs';

const PLACEHOLDER = /[{[]\d[}\]]/g;

const filesIn = (folder, ending) =>
  readdirSync(folder, { recursive: true })
    .filter((name) => name.endsWith(ending))
    .map((name) => [`${folder}/${name}`, readFileSync(`${folder}/${name}`, 'utf8')]);

const storage = ['api/ports', 'node/devices', 'node/chunks', 'node/cluster'];
const sources = ['api', 'node', ...storage, 'raft/admission', 'raft/metadata']
  .flatMap((crate) => filesIn(`../../${crate}/src`, '.rs'))
  .map(([, source]) => source.replace(/\\\n\s*/g, ''));
const all = sources.join().replaceAll('\\"', '"');

function complain(file, problem, text) {
  console.error(`${file}: ${problem} ${JSON.stringify(text)}`);
  process.exitCode = 1;
}

function check(file, patterns) {
  const marks = (text) => String(text.match(PLACEHOLDER)?.sort());
  for (const [key, translated] of Object.entries(patterns)) {
    // The server joins some sentences from parts, at these signs and words.
    const phrases = key.split(/[{[]\d[}\]]|[;()]|\b(?:node|at) /);
    if (!phrases.every((phrase) => all.includes(phrase.trim())))
      complain(file, 'the server no longer says', key);
    if (marks(key) !== marks(translated)) complain(file, 'keep the placeholders of', key);
  }
}

for (const [file, json] of filesIn('src/language/server', '.json'))
  for (const patterns of Object.values(JSON.parse(json))) check(file, patterns);

const translating = sources
  .map((source) => source.split('#[cfg(test)]')[0])
  .filter((source) => /pages::language::|\blanguage\s*\./.test(source));
const calls = translating
  .join()
  .matchAll(/\b(?:text(?:_with|_around)?|fill)\(\s*("(?:\\.|[^"])*")/g);
const catalogues = filesIn('../src/service/language', '.json').map(([file, json]) => {
  const texts = JSON.parse(json);
  delete texts.readers;
  return [file, texts];
});
// Refusals and activities are not named in a call, so each catalogue must have what another has.
const keys = new Set([
  ...[...calls].map(([, literal]) => JSON.parse(literal)),
  ...catalogues.flatMap(([, texts]) => Object.keys(texts)),
]);
for (const [file, texts] of catalogues) {
  check(file, texts);
  for (const key of keys) if (!texts[key]) complain(file, 'translate', key);
}
