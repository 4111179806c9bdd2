import type { Page, Route } from '@playwright/test';
import { choose, folderWith, names, row } from './support/files';
import { expect, signIn, test } from './support/fixture';

/** Keeps the request that an action causes from the server, and returns it. */
async function hold(page: Page, url: string, action: () => Promise<unknown>) {
  let held: Route | undefined;
  await page.route(url, (route) => (held ? route.fallback() : void (held = route)));
  await action();
  await expect.poll(() => !!held).toBe(true);
  return held!;
}

test('changes show at once, and refused ones are rolled back @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { a: '', b: '', c: '' });
  await signIn(page, admin, `/f/${folder}`);
  const shown = page.getByRole('grid').locator('.file');

  await choose(page, 'a', 'Rename');
  const rename = await hold(page, '**/a/tree/batch', () => page.keyboard.type('c\n'));
  await expect(shown).toHaveText(['b', 'c', 'c']);
  await rename.continue();
  await expect(page.getByRole('dialog').getByRole('alert')).toBeVisible();
  await expect(shown).toHaveText(['a', 'b', 'c']);
  await page.keyboard.press('Escape');

  const favourite = await hold(page, '**/a/user-meta/update', () =>
    choose(page, 'a', 'Add to favourites'),
  );
  await expect(row(page, 'a')).toContainText(/Favourite.*Saving…/s);
  await favourite.continue();

  const deletion = await hold(page, '**/a/tree/batch', () => choose(page, 'b', 'Delete'));
  await expect(shown).toHaveText(['a', 'c']);
  // The row must not come back between the confirmation and the next listing.
  await hold(page, '**/a/skep/list/**', () => deletion.continue());
  await expect(names(page)).toHaveText(['a', 'c']);
  expect((await admin.send('GET', `/dav/${folder}/b`)).status).toBe(404);
});
