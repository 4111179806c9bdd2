// Changes nodes, devices and Raft groups. Some changes cannot be undone, so these tests have their
// own cluster of four nodes, of which n1 and n4 share a zone.

import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { checkAccessibility, expect, signIn, test as base, type Client } from './support/fixture';
import { startCluster } from './support/start';
import { chooseAction, goTo, press, submit } from './support/steps';

const FILE = 'common-files/kept';
const CONTENT = createHash('shake128', { outputLength: 600_000 }).digest();

const test = base.extend<{}, { fourNodes: void }>({
  fourNodes: [
    async ({}, use) => {
      const stop = await startCluster(4, process.env.SKEP_HARDWARE_PORT);
      await use();
      await stop();
    },
    { scope: 'worker', auto: true },
  ],
});

test.beforeEach(({ admin }) => admin.put(FILE, CONTENT));
test.afterEach(async ({ admin }) => expect(CONTENT.equals(await admin.get(FILE))).toBe(true));

const statusOf = (admin: Client) => admin.call('GET', '/a/skep/status');
const rowOf = (page: Page, start: string) => page.getByRole('row', { name: RegExp(`^${start} `) });

async function act(page: Page, subject: string, action: string, values = {}) {
  await chooseAction(page, subject, action);
  await submit(page, action, values);
}

function emptyFolder(name: string) {
  const path = join(process.env.SKEP_CLUSTER!, name);
  mkdirSync(path);
  return path;
}

test('a voter is replaced and a leader is moved @long', async ({ page, admin }) => {
  const dialog = page.getByRole('dialog');
  await signIn(page, admin, '/admin/groups');
  for (const group of ['pydiods1', 'system']) {
    const voters = rowOf(page, group).getByRole('cell').nth(2);
    const [old, next] = (await voters.innerText()).includes('n1') ? ['n1', 'n4'] : ['n4', 'n1'];
    await chooseAction(page, group, 'Replace a voter');
    await dialog.getByRole('combobox').selectOption('n2');
    await expect(dialog.getByRole('alert')).toContainText('first add a node in zone z2');
    await dialog.getByRole('combobox').selectOption(old);
    await submit(page, 'Replace a voter');
    await expect(voters).not.toContainText(old);
    await expect(voters).toContainText(next);
    await expect(voters).toContainText('3 zones: z1, z2, z3');
  }
  const { groups, nodes } = await statusOf(admin);
  const follower = groups[0].voters.find((id: number) => id !== groups[0].leader);
  const { name } = nodes.find((node: any) => node.id === follower);
  await chooseAction(page, 'system', 'Move leadership');
  await dialog.getByRole('combobox').selectOption(name);
  await expect(dialog).toContainText('will lead system');
  await checkAccessibility(page);
  await submit(page, 'Move leadership');
  await expect(rowOf(page, 'system')).toContainText(`${name} preferred: ${name}`);
  await chooseAction(page, 'system', 'Move leadership');
  await dialog.getByRole('combobox').selectOption('Automatic');
  await submit(page, 'Move leadership');
  await expect(rowOf(page, 'system')).not.toContainText('preferred');
});

test('a datasource is frozen, and the overview has a forecast @long', async ({
  page,
  admin,
  cluster,
}) => {
  const [, folder] = /data_dir = "(.*)"/.exec(readFileSync(cluster.nodes[0].config, 'utf8'))!;
  const now = Math.floor(Date.now() / 1000);
  await cluster.kill(0);
  writeFileSync(
    join(folder, 'usage-history.json'),
    JSON.stringify({ [now - 2 * 86_400]: 0, [now]: 2e11 }),
  );
  await cluster.start(0);
  await signIn(page, admin, '/admin/overview');
  await expect(page.getByRole('region', { name: 'Capacity' })).toContainText('At 100 GB a day');
  await act(page, 'pydiods1', 'Freeze');
  await expect(rowOf(page, 'pydiods1')).toContainText('frozen');
  await expect(admin.put(FILE, 'changed')).rejects.toThrow('403');
  await page.locator('.vessel').first().hover();
  await expect(page.getByRole('article', { name: 'Node n2' })).toHaveClass(/is-partner/);
  await act(page, 'pydiods1', 'Unfreeze');
  await admin.put(FILE, CONTENT);
  await goTo(page, 'Placement');
  await press(page, 'Check now');
  await submit(page, 'Check now');
  await expect(rowOf(page, 'pydiods1')).not.toContainText('Never');
});

test('devices are added, weighted, removed, replaced and given up @long', async ({
  page,
  admin,
}) => {
  await signIn(page, admin, '/admin/nodes');
  await act(page, 'node n2', 'Add a device', { 'Empty folder': emptyFolder('added') });
  await expect(rowOf(page, 'Device 9')).toContainText('online');
  await act(page, 'device 9', 'Set weight', { 'Weight (GiB)': '777' });
  await expect(rowOf(page, 'Device 9')).toContainText('777');
  await act(page, 'device 9', 'Remove', { 'Type 9 to confirm': '9' });
  await expect(rowOf(page, 'Device 9')).toBeHidden({ timeout: 0 });

  async function pull(id: number) {
    await expect.poll(async () => (await statusOf(admin)).settled).toBe(true);
    const { label } = (await statusOf(admin)).devices.find((device: any) => device.id === id);
    renameSync(label, `${label}-pulled`);
    await goTo(page, 'Overview');
    await expect(page.getByRole('img', { name: `Device ${id}, failed` })).toHaveClass(/is-dead/);
    await goTo(page, 'Nodes');
  }
  await pull(1);
  await act(page, 'device 1', 'Replace', {
    'Empty folder': emptyFolder('spare'),
    'Type 1 to confirm': '1',
  });
  await expect(rowOf(page, 'Device 10')).toContainText('online');
  await pull(3);
  await act(page, 'device 3', 'Declare lost', { 'Type 3 to confirm': '3' });
  await expect(rowOf(page, 'Device 3')).toBeHidden();
});

test('a node changes its zone, is drained, returns and is removed @long', async ({
  page,
  admin,
  cluster,
}) => {
  await signIn(page, admin, '/admin/nodes');
  await press(page, 'Add a node');
  await press(page, 'Create join token');
  await expect(page.getByRole('dialog')).toContainText(/skep join .* --token \S{40}/);
  await submit(page, 'Done');
  await act(page, 'node n4', 'Set zone', { Zone: 'cellar' });
  await expect(rowOf(page, 'n4')).toContainText('cellar');
  await act(page, 'node n4', 'Drain');
  await expect(page.getByRole('table', { name: 'Leaving nodes' })).toContainText('n4');
  await act(page, 'node n4', 'Use again');
  await expect(rowOf(page, 'n4')).toContainText('online');
  await act(page, 'node n4', 'Remove', { 'Type n4 to confirm': 'n4' });
  await page.getByText('Removed nodes').click({ timeout: 0 });
  await expect(page.getByRole('main').locator('details')).toContainText('n4');
  // A removed node is never ready again, so the fixture must not wait for it.
  cluster.nodes.pop();
});
