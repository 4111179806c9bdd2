// Fails if a part of the built page exceeds its size budget. Sizes are compressed, in KiB.
// It also fails if a language adds to what the speakers of another one download.
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { gzipSync } from 'node:zlib';

const manifest = JSON.parse(readFileSync('dist/.vite/manifest.json', 'utf8'));
const sum = (files, size) => [...files].reduce((total, file) => total + size(`dist/${file}`), 0);
const gzipped = (path) => gzipSync(readFileSync(path), { level: 9 }).length;
const smallest = (path) => statSync(existsSync(`${path}.br`) ? `${path}.br` : path).size;

/** Returns the files that the browser loads before a module runs. */
function filesOf(module, files = new Set()) {
  const { file, css = [], imports = [] } = manifest[module];
  if (files.has(file)) return files;
  for (const own of [file, ...css]) files.add(own);
  for (const imported of imports) filesOf(imported, files);
  return files;
}

function check(part, bytes, budget) {
  const size = Math.ceil(bytes / 1024);
  console.log(`${size > budget ? 'TOO LARGE' : 'ok'} ${part}: ${size} of ${budget} KiB`);
  if (size > budget) process.exitCode = 1;
}

function budgetOf(module) {
  if (module === 'src/language/de.json') return 46;
  return /pdf|editor/i.test(module) ? 120 : /admin/.test(module) ? 90 : 40;
}

const firstPaint = filesOf('index.html').add('index.html');
check('the file page', sum(firstPaint, gzipped), 130);

for (const module of Object.keys(manifest).filter((key) => manifest[key].isDynamicEntry)) {
  const added = [...filesOf(module)].filter((file) => !firstPaint.has(file));
  check(module, sum(added, gzipped), budgetOf(module));
}

const frames = readdirSync('dist/_/a').filter((name) => /^frame-.*\.js$/.test(name));
for (const name of frames)
  check('the reader of office documents', gzipped(`dist/_/a/${name}`), 120);

const served = readdirSync('dist', { recursive: true }).filter(
  (name) => /[\w-]\.(?!br$|gz$)\w+$/.test(name) && !name.startsWith('.vite'),
);
const scripts = served
  .filter((name) => /\.(m?js|html)$/.test(name))
  .map((name) => [name, readFileSync(`dist/${name}`, 'utf8')]);
const catalogues = ['src/language', '../src/service/language'].flatMap((folder) =>
  readdirSync(folder, { recursive: true })
    .filter((name) => name.endsWith('.json'))
    .map((name) => ({ source: `${folder}/${name}`, tag: basename(name, '.json') })),
);

/** The files of each language. One that only the server speaks has none. */
const languages = new Map(catalogues.map(({ tag }) => [tag, []]));
for (const { source, tag } of catalogues)
  if (manifest[source]) languages.get(tag).push(manifest[source].file);

for (const { source, tag } of catalogues) {
  // The longest translation without punctuation is spelled alike in a catalogue and in a script.
  const phrases = readFileSync(source, 'utf8').match(/(?<=": ")[\p{L} ]+/gu);
  const sample = phrases.reduce((a, b) => (b.length > a.length ? b : a));
  const holders = scripts.filter(([, text]) => text.includes(sample)).map(([name]) => name);
  const importers = Object.keys(manifest).filter((key) => manifest[key].imports?.includes(source));
  const others = [...holders.filter((name) => !languages.get(tag).includes(name)), ...importers];
  console.log(others.length ? `SHARED ${source}: it comes with ${others}` : `ok ${source}: apart`);
  if (others.length) process.exitCode = 1;
}

const translations = [...languages.values()];
const common = served.filter((name) => !translations.flat().includes(name));
const largest = Math.max(...translations.map((files) => sum(files, smallest)));
check('everything in one language, with Brotli', sum(common, smallest) + largest, 1536);
