import type { Route } from '@playwright/test';
import { folderWith, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { onDisk, upload } from './support/uploads';

test('retries wait as long as the server asks @long', async ({ page, admin }) => {
  const folder = await folderWith(admin);
  const gapsMs: number[] = [];
  for (const url of ['**/a/skep/list/**', '**/a/skep/files/**']) {
    let refusedAtMs = 0;
    await page.route(url, (route) => route.continue().then(noteGap), { times: 1 });
    await page.route(url, refuse, { times: 1 });
    function refuse(route: Route) {
      refusedAtMs = performance.now();
      // The page may have gone to another node, whose headers it can only read through CORS.
      const headers = { 'retry-after': '3', 'access-control-expose-headers': '*' };
      return route.fulfill({ status: 503, headers, json: {} });
    }
    function noteGap() {
      gapsMs.push(performance.now() - refusedAtMs);
    }
  }
  await signIn(page, admin, `/f/${folder}`);
  await expect(page.getByText('This folder is empty')).toBeVisible();
  await upload(page, onDisk('small', 'small'));
  await expect(names(page)).toHaveText(['small']);
  expect(gapsMs.map((gapMs) => gapMs >= 3000)).toEqual([true, true]);
});
