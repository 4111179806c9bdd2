import { folderWith, row } from './support/files';
import { Cluster } from './support/cluster';
import { checkAccessibility, Client, expect, signIn, test } from './support/fixture';
import { useOwnCluster } from './support/own-cluster';

const COUNT = 1_000_000;
const nameOf = (number: number) => `Report ${String(number).padStart(7, '0')}`;
let folder: string;

useOwnCluster(1);

test.beforeAll(async () => {
  test.setTimeout(3_600_000);
  const { login, password } = new Cluster().admin;
  const files = Array.from({ length: COUNT }, (_, index) => [nameOf(index + 1), '']);
  folder = await folderWith(new Client(login, password), Object.fromEntries(files));
});

for (const deviceScaleFactor of [1, 2]) {
  test.describe(`at pixel ratio ${deviceScaleFactor}`, () => {
    test.use({ deviceScaleFactor });

    test('every part of a million items can be reached @long', async ({ page, admin }) => {
      const grid = page.getByRole('grid');
      async function expectSelected(number: number) {
        await expect(row(page, nameOf(number))).toBeInViewport();
        await expect(row(page, nameOf(number))).toHaveAttribute('aria-selected', 'true');
        await expect(row(page, nameOf(number))).toHaveAttribute('aria-rowindex', `${number + 1}`);
      }
      await signIn(page, admin, `/f/${folder}?item=${nameOf(COUNT * 0.9)}`);
      await expect(grid).toHaveAttribute('aria-rowcount', String(COUNT + 1));
      await expectSelected(COUNT * 0.9);
      await expect(page.getByText('sorted only by name')).toBeVisible();
      await grid.evaluate((list) => list.scrollTo(0, list.scrollHeight));
      await expect(row(page, nameOf(COUNT))).toBeInViewport();
      for (const [key, number] of [
        ['Home', 1],
        ['End', COUNT],
        ['ArrowUp', COUNT - 1],
      ] as const) {
        await grid.press(key);
        await expectSelected(number);
      }
      await page.getByLabel('Jump to a name').fill('Report 00777');
      await expectSelected(77_700);
      expect(await page.getByRole('row').count()).toBeLessThan(120);
      await checkAccessibility(page);

      const added = `${nameOf(77_700)} again`;
      await admin.put(`${folder}/${added}`, '');
      await row(page, added).click();
      await page.keyboard.press('Delete');
      await expect(grid).toHaveAttribute('aria-rowcount', String(COUNT + 1));
    });
  });
}
