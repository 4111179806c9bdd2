// The page explains its own words, and says of each share what it is.
import type { Schema } from '../src/core/schema';
import { choose, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { createLink } from './support/shares';
import { goTo, submit } from './support/steps';

test('cells are explained, and shares name their items @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const folder = await folderWith(ana, { 'Plans/deck.txt': '' });
  const path = `Common Files › ${folder.split('/')[1]} › Plans`;
  await createLink(ana, `${folder}/Plans`, ['Preview', 'Upload']);
  await signIn(page, ana, `/f/${folder}`);
  await expect(page.locator('.side')).toContainText('What people share with you appears here.');
  await choose(page, 'Plans', 'Share…');
  await expect(page.getByRole('dialog')).toContainText('A cell is a place');
  await inspect(page, 'new-cell');
  await submit(page, 'Create cell');

  await goTo(page, 'My shares');
  await expect(page.locator('h1')).toHaveText('My shares');
  const details = page.getByRole('main').locator('.detail');
  await expect(details).toHaveText([path, 'Visitors can view and upload · 0 downloads']);
  await inspect(page, 'my-shares');
  await page.getByRole('tab', { name: 'Cells' }).click();
  await expect(details).toHaveText([path, '1 person']);
});

test('the console names personal files and pools plainly @long', async ({ page, admin }) => {
  const overview = (await admin.call('GET', '/a/skep/cluster')) as Schema<'ClusterOverview'>;
  const [{ pool, name }] = overview.status.datasources;
  const causes = [{ kind: 'one_copy', warnings: ['reworded'] }];
  overview.status.pools.find(({ id }) => id === pool)!.code = '1+0';
  await page.route('**/a/skep/cluster', (route) =>
    route.fulfill({ json: { ...overview, causes } }),
  );
  await signIn(page, admin, '/admin/overview');
  const warnings = page.locator('.headline + [aria-label=Warnings]');
  await expect(warnings).toHaveText(RegExp(`The storage of .*${name}.* keeps one copy`));
  await inspect(page, 'warning');

  await goTo(page, 'Workspaces');
  const access = (label: string) => page.getByRole('row', { name: label }).getByRole('cell').nth(1);
  await expect(access('Personal Files')).toHaveText('Each their own');
  await expect(access('Common Files')).toHaveText('Can edit');
});
