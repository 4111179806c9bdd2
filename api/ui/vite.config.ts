import { readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { svelte } from '@sveltejs/vite-plugin-svelte';
import { defineConfig, type Plugin } from 'vite';

/** Puts the icons into the page itself, so that they still appear when its node has failed. */
const inlineIcons: Plugin = {
  name: 'inline-icons',
  transformIndexHtml: (html) =>
    html.replace('<!-- icons -->', readFileSync('src/ui/icons.svg', 'utf8')),
};

/** Lists a catalogue's keys apart from its texts, because each language compresses better alone. */
const packCatalogues: Plugin = {
  name: 'pack-catalogues',
  enforce: 'post',
  transform: {
    filter: { id: /\/src\/language\/[\w-]+\.json$/ },
    handler(_, id) {
      const catalogue = JSON.parse(readFileSync(id, 'utf8')) as Record<string, unknown>;
      const code = `const keys = ${JSON.stringify(Object.keys(catalogue))};
        const texts = ${JSON.stringify(Object.values(catalogue))};
        export default Object.fromEntries(keys.map((key, index) => [key, texts[index]]));`;
      return { code, map: null, moduleType: 'js' };
    },
  },
};

/** Stores compressed variants, so that the server never compresses at run time. */
const compress: Plugin = {
  name: 'compress',
  apply: (_, { mode }) => mode === 'production',
  writeBundle({ dir }, bundle) {
    for (const name of Object.keys(bundle).filter((name) =>
      /\.(m?js|css|wasm|bcmap)$/.test(name),
    )) {
      const bytes = readFileSync(`${dir}/${name}`);
      writeFileSync(`${dir}/${name}.br`, brotliCompressSync(bytes));
      writeFileSync(`${dir}/${name}.gz`, gzipSync(bytes, { level: 9 }));
    }
  },
};

/** These stay in a file of their own, or the manifest would have no entry for the page. */
const ENTRY = /\/(index\.html|src\/main\.ts)$/;

export default defineConfig(({ mode }) => ({
  plugins: [svelte(), inlineIcons, packCatalogues, compress],
  build: {
    assetsDir: '_/a',
    manifest: true,
    // The first paint's modules share one file, because many small ones compress much worse.
    rolldownOptions: {
      output: {
        codeSplitting: {
          groups: [{ name: 'page', tags: ['$initial'], test: (id) => !ENTRY.test(id) }],
        },
      },
    },
    // `--mode quick` skips the compression, and keeps old files for pages that are still open.
    emptyOutDir: mode === 'production',
    reportCompressedSize: false,
    // These are the first releases with popovers and light-dark().
    target: ['chrome123', 'firefox125', 'safari17.5'],
  },
}));
