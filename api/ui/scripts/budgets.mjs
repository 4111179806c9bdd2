// Fails if a part of the built page exceeds its size budget. Sizes are compressed, in KiB.
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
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

const firstPaint = filesOf('index.html').add('index.html');
check('the file page', sum(firstPaint, gzipped), 130);

for (const module of Object.keys(manifest).filter((key) => manifest[key].isDynamicEntry)) {
  const added = [...filesOf(module)].filter((file) => !firstPaint.has(file));
  check(
    module,
    sum(added, gzipped),
    /pdf|editor/i.test(module) ? 120 : /admin/.test(module) ? 90 : 40,
  );
}

const frames = readdirSync('dist/_/a').filter((name) => /^frame-.*\.js$/.test(name));
for (const name of frames)
  check('the reader of office documents', gzipped(`dist/_/a/${name}`), 120);

const all = readdirSync('dist', { recursive: true }).filter((name) =>
  /[\w-]\.(?!br$|gz$)\w+$/.test(name),
);
check('everything, with Brotli', sum(all, smallest), 1536);
