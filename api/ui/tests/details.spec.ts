// The console's details about nodes, groups, moving data and services. A node is removed for good,
// so these tests have their own cluster.

import { randomBytes } from 'node:crypto';
import type { Page } from '@playwright/test';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { useOwnCluster } from './support/own-cluster';
import { chooseAction, goTo, submit } from './support/steps';

const ACTIONS = '/a/skep/cluster/actions';
const rowOf = (page: Page, start: string) => page.getByRole('row', { name: RegExp(`^${start} `) });

async function inspect(page: Page, name: string) {
  await page.screenshot({ path: test.info().outputPath(`${name}.png`) });
  await checkAccessibility(page);
}

useOwnCluster(4);

test('a drain is estimated, and followed from device to device @long', async ({ page, admin }) => {
  const throttle = (per_second: number | null) =>
    admin.call('POST', ACTIONS, { action: 'throttle_worker', worker: 'move', per_second });
  for (let file = 0; file < 24; file++)
    await admin.put(`common-files/${file}`, randomBytes(300_000));
  await throttle(3000);
  await signIn(page, admin, '/admin/nodes');
  await expect(rowOf(page, 'n4')).toContainText('valid until');
  await chooseAction(page, 'node n4', 'Drain');
  await expect(page.getByRole('dialog')).toContainText(/takes about \d+ min/);
  await inspect(page, 'drain');
  await submit(page, 'Drain');

  await goTo(page, 'Overview');
  await expect(page.getByRole('region', { name: 'Repair' })).toContainText(
    /Data of\s*Device \d of node n4/,
  );
  await expect(page.getByRole('img', { name: 'receiving data' }).first()).toBeVisible();
  await inspect(page, 'overview');

  await admin.call('POST', ACTIONS, { action: 'pause_worker', worker: 'move' });
  const contentsOf = (id: number) => admin.call('GET', `/a/skep/cluster/placement/1/${id}`);
  let group = 0;
  while ((await contentsOf(group)).queued_chunks === 0) group++;
  await goTo(page, 'Placement');
  await page.getByLabel('Placement group').fill(String(group));
  await expect(page.locator('.facts')).toContainText(/Size\s*\d chunks?.*Queue\s*\d chunk/);
  await expect(page.locator('.facts')).toContainText(/Earlier devices\s*Device \d of node n4/);
  await inspect(page, 'placement');
  // A drained node has no place for a successor, and the last test replaces this one.
  await admin.call('POST', ACTIONS, { action: 'undrain_node', node: 'n4' });
  await throttle(null);
  await admin.call('POST', ACTIONS, { action: 'resume_worker', worker: 'move' });
});

test('groups, protocols and settings show a node that is offline @long', async ({
  page,
  admin,
  cluster,
}) => {
  await signIn(page, admin, '/admin/settings');
  const setup = page.getByRole('region', { name: 'Addresses and certificates' });
  await setup.getByRole('combobox').selectOption('n2');
  await expect(setup).toContainText(cluster.nodes[1].api);
  await setup.getByText('How to change them').click();
  await expect(setup).toContainText(cluster.nodes[1].config);
  await setup.getByRole('group', { name: 'Command' }).scrollIntoViewIfNeeded();
  await inspect(page, 'settings');

  await cluster.kill(2);
  await admin.createUser('Ana');
  await goTo(page, 'Raft groups');
  await expect(rowOf(page, 'system')).toContainText(/Elected: Today.*n3 is \d+ s behind/);
  await inspect(page, 'groups');
  await goTo(page, 'Services');
  await expect(rowOf(page, 'WebDAV')).toContainText('offline on n3');
  await expect(rowOf(page, 'WebSocket').getByRole('cell').nth(2)).not.toHaveText('0');
  await inspect(page, 'services');
  await goTo(page, 'Overview');
  const warnings = page.getByRole('list', { name: 'Warnings' });
  await expect(warnings).toContainText(/\(n3\) does not answer.*Next step:.*skep node replace/s);
  await expect(warnings).not.toContainText('lacks a working voter');
  await inspect(page, 'causes');
});

test('a dead node is replaced, and then forgotten @long', async ({ page, admin, cluster }) => {
  await cluster.kill(3);
  // A removed node is never ready again, so the fixture must not start it.
  cluster.nodes.pop();
  const trial = '/a/skep/cluster/replace-node?dry_run=true';
  await expect(() => admin.call('POST', trial, { node: 'n4' })).toPass();
  await signIn(page, admin, '/admin/nodes');
  await expect(page.locator('main')).toContainText('offline');
  await chooseAction(page, 'node n4', 'Replace');
  await expect(page.getByRole('dialog')).toContainText('its name is free');
  await inspect(page, 'replace');
  await submit(page, 'Replace', { 'Type n4 to confirm': 'n4' });
  await page.getByText('Removed nodes').click();
  await inspect(page, 'nodes');
  await chooseAction(page, 'removed node n4', 'Forget');
  await submit(page, 'Forget');
  await expect(page.getByText('Removed nodes')).toBeHidden();
});
