// This file runs last, because indexing its many files keeps the shared cluster busy.
import { button, folderWith, names, row } from './support/files';
import { expect, signIn, test } from './support/fixture';

for (const [count, tag] of [
  [1100, ''],
  [100_000, ' @long'],
] as const) {
  test(`a folder of ${count} items draws only the visible ones${tag}`, async ({ page, admin }) => {
    test.slow(!!tag);
    const files = Array.from({ length: count }, (_, index) => [`Report ${index + 1}`, '']);
    const folder = await folderWith(admin, Object.fromEntries(files));
    let listings = 0;
    page.on('request', (request) => (listings += Number(request.url().includes('/skep/list/'))));
    await signIn(page, admin, `/f/${folder}?item=Report%20${count * 0.9}`);
    await expect(page.getByRole('grid')).toHaveAttribute('aria-rowcount', String(count + 1));
    await expect(row(page, `Report ${count * 0.9}`)).toBeInViewport();
    // A small folder is listed again once live updates have begun.
    if (tag) expect(listings).toBe(1);
    await page.keyboard.type('Report 777');
    await expect(row(page, 'Report 777')).toBeInViewport();
    for (const view of ['List', 'Grid']) {
      await button(page, view).click();
      await page.getByRole('grid').press('End');
      await expect(row(page, `Report ${count}`)).toBeInViewport();
      await page.keyboard.press('Home');
      await expect(row(page, 'Report 2')).toBeInViewport();
      expect(await page.getByRole('row').count()).toBeLessThan(120);
    }
    await page.keyboard.type(`freport ${count}`);
    await expect(names(page)).toHaveText([`Report ${count}`]);
  });
}
