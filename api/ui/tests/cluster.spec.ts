import { randomBytes } from 'node:crypto';
import { button, folderWith } from './support/files';
import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, goTo, press, submit } from './support/steps';

test('the node that serves the page turns red when it is killed, and the page goes on', async ({
  page,
  admin,
  cluster,
}) => {
  await admin.put(`common-files/${unique('coded')}`, randomBytes(300_000));
  await signIn(page, admin, '/admin/overview');
  const tolerance = page
    .getByRole('region', { name: 'Can fail without an outage' })
    .locator('.big');
  await expect(tolerance).toHaveText('1 node');
  await inspect(page, 'overview');

  await cluster.kill(0);
  await expect(page.getByRole('article', { name: 'Node n1, offline' })).toHaveClass(/is-dead/);
  await expect(page.getByRole('heading', { level: 1 })).toContainText(
    'Node n1 has been offline since',
  );
  await expect(tolerance).toHaveText('Nothing');
  await checkAccessibility(page);

  await goTo(page, 'Placement');
  await expect(page.locator('.placement .is-short').first()).toBeVisible();

  await goTo(page, 'Groups and roles');
  const role = unique('Night shift');
  await press(page, 'New role');
  await submit(page, 'Create role', { Name: role });
  await expect(page.getByRole('table', { name: 'Roles' })).toContainText(role);

  // A node that returns while the dialog is open must not be given up.
  await goTo(page, 'Nodes');
  await chooseAction(page, 'node n1', 'Declare lost');
  await page.getByText('As a command').click();
  await expect(page.getByRole('dialog')).toContainText('skep node lost n1 --yes');
  await fill(page, { 'Type n1 to confirm': 'n1' });
  await expect(button(page, 'Declare lost')).toBeEnabled();
  await cluster.start(0);
  await expect(page.locator('main')).not.toContainText('offline since');
  await press(page, 'Declare lost');
  await expect(page.getByRole('dialog')).toContainText('still answers');
  await press(page, 'Cancel');
  await goTo(page, 'Overview');
  await expect(page.getByRole('article', { name: 'Node n1, online' })).toBeVisible();
});

test('the overview says so when the quorum is lost, and recovers @long', async ({
  page,
  admin,
  cluster,
}) => {
  await signIn(page, admin, '/admin/overview');
  const headline = page.locator('.headline');
  await expect(headline).toContainText('3 of 3 nodes are online');
  await cluster.kill(1);
  await cluster.kill(2);
  await expect(headline).toContainText('The cluster doesn’t respond');
  await cluster.start(1, 2);
  await expect(headline).toContainText('3 of 3 nodes are online');
});

test('a versioning policy removes as many versions as its preview says @long', async ({
  page,
  admin,
}) => {
  const name = unique('archive');
  await signIn(page, admin, '/admin/datasources');
  await press(page, 'New datasource');
  await submit(page, 'Create datasource', { Name: name });
  await expect(page.getByRole('row', { name })).toContainText('0 B in');
  await admin.call('PUT', `/a/workspace/${name}`, {
    RootUUIDs: [`DATASOURCE:${name}`],
    Attributes: '{"DEFAULT_RIGHTS":"rw"}',
  });
  for (const text of ['one', 'two', 'three']) await admin.put(`${name}/a.txt`, text);
  const KeepPeriods = [{ IntervalStart: '0', MaxNumber: 0 }];
  await admin.call('POST', `/a/config/versioning/${name}`, {
    Name: name,
    KeepPeriods,
    KeepAllSeconds: 1,
  });
  await expect
    .poll(() => admin.call('POST', `/a/config/versioning/${name}/preview`, { Datasource: name }))
    .toMatchObject({ Versions: '2' });

  await goTo(page, 'Versioning');
  await chooseAction(page, name, 'Edit');
  await submit(page, 'Save policy', { Name: `Strict ${name}` });
  await goTo(page, 'Datasources');
  await chooseAction(page, name, 'Edit');
  await page.getByLabel('Versioning policy').selectOption(`Strict ${name}`);
  await expect(page.getByRole('dialog')).toContainText('This would remove 2 versions (6 B)');
  await submit(page, 'Save datasource');
  await expect
    .poll(async () => (await admin.call('GET', '/a/skep/status')).datasources)
    .toContainEqual(expect.objectContaining({ name, versions: 1 }));
});

test('a device is drained with visible progress, and a worker is paused @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin);
  for (let file = 0; file < 20; file++) await admin.put(`${folder}/${file}`, randomBytes(300_000));
  async function act(screen: string, subject: string, action: string, values = {}) {
    await goTo(page, screen);
    await chooseAction(page, subject, action);
    await submit(page, action, values);
  }
  await signIn(page, admin, '/admin/overview');
  await act('Services', 'move', 'Limit speed', { 'MB per second': '7' });
  await expect(page.getByRole('row', { name: /^move/ })).toContainText('7 MB/s');
  await act('Services', 'move', 'Limit speed');
  await act('Services', 'move', 'Pause');
  await expect(page.getByRole('row', { name: /^move/ })).toContainText('paused');
  await act('Nodes', 'device 1', 'Drain');
  await expect(page.getByRole('row', { name: /^Device 1 / })).toContainText('draining');

  await goTo(page, 'Placement');
  await page.locator('.placement i').first().click();
  await expect(page.locator('.facts')).toContainText(/Shard 3\s*Device \d of node n/);
  await checkAccessibility(page);
  await goTo(page, 'Overview');
  const panel = page.getByRole('region', { name: 'Repair' });
  await expect(panel).toContainText(/\b\d\d?% .* of .*Paused/);
  await act('Services', 'move', 'Resume');
  await goTo(page, 'Overview');
  await expect(panel).toContainText('Nothing queued', { timeout: 0 });
  await act('Nodes', 'device 1', 'Use again');
  await expect(page.getByRole('row', { name: /^Device 1 / })).toContainText('online');
});

test('a change of the cluster is previewed or refused before it is made @long', async ({
  page,
  admin,
}) => {
  await signIn(page, admin, '/admin/nodes');
  const dialog = page.getByRole('dialog');
  await chooseAction(page, 'node n2', 'Drain');
  await expect(dialog.locator('.outcome')).toBeVisible();
  await page.getByText('As a command').click();
  await expect(dialog).toContainText('skep node drain n2');
  await press(page, 'Cancel');
  expect((await admin.call('GET', '/a/skep/status')).nodes[1].state).toBe('active');

  await goTo(page, 'Datasources');
  await chooseAction(page, 'pydiods1', 'Change redundancy');
  await fill(dialog, { Profile: '8+3/zone' });
  await expect(dialog.getByRole('alert')).toBeVisible();
  await expect(button(dialog, 'Change redundancy')).toBeDisabled();
});
