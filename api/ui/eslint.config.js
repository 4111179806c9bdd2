// Lints every script and component, including tests, unless `eslint-exempt.txt` lists it.
import { readFileSync } from 'node:fs';
import js from '@eslint/js';
import svelte from 'eslint-plugin-svelte';
import { defineConfig, globalIgnores } from 'eslint/config';
import globals from 'globals';
import ts from 'typescript-eslint';
import svelteConfig from './svelte.config.js';

const exempt = readFileSync(new URL('eslint-exempt.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => line && !line.startsWith('#'));

export default defineConfig(
  globalIgnores(['dist', 'test-results', ...exempt]),
  js.configs.recommended,
  { files: ['*.js', 'scripts/**'], languageOptions: { globals: globals.node } },
  { files: ['src/**', 'public/**'], languageOptions: { globals: globals.browser } },
  {
    // Rules that know the types find a missing `await`, which makes a browser test check nothing.
    files: ['**/*.ts', '**/*.svelte'],
    extends: [ts.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { projectService: true, extraFileExtensions: ['.svelte'] } },
    // svelte-check reports undefined names, and also knows the global types.
    rules: { 'no-undef': 'off' },
  },
  svelte.configs.recommended,
  {
    files: ['**/*.svelte', '**/*.svelte.ts'],
    languageOptions: { parserOptions: { parser: ts.parser, svelteConfig } },
  },
);
