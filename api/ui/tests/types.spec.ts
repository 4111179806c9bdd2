import { execFileSync } from 'node:child_process';
import { test } from './support/fixture';

test('the stored types match the API of the binary', ({ baseURL }) => {
  execFileSync(process.execPath, ['scripts/types.mjs', baseURL!, '--check']);
});
