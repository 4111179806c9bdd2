// Every list has the daily commands, and groups and roles list their people.
import { readFileSync } from 'node:fs';
import JSZip from 'jszip';
import { choose, folderWith, names, row } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { press, submit } from './support/steps';

test('results from two workspaces are downloaded, deleted and moved @long', async ({
  page,
  admin,
}) => {
  const [ana, word] = [await admin.createUser('Ana'), unique('bill').replace('-', '')];
  const files = [`${word} a.txt`, `${word} b.txt`];
  const folder = await folderWith(ana, { [files[0]]: 'a' });
  await ana.put(`personal-files/${files[1]}`, 'b');
  await signIn(page, ana, `/search?q=${word}`);
  await expect(names(page)).toHaveCount(2);
  const bar = page.getByRole('toolbar', { name: 'Selection' });
  async function selectAll() {
    await row(page, files[0]).click();
    await inspect(page, 'one-result');
    await press(bar, 'Select all');
    await expect(bar).toContainText('2 selected');
  }

  await selectAll();
  const saved = page.waitForEvent('download');
  await press(bar, 'Download');
  const zip = await JSZip.loadAsync(readFileSync(await (await saved).path()));
  expect(Object.keys(zip.files).sort()).toEqual(files);

  await press(bar, 'Delete');
  await page.locator('.toast', { hasText: 'recycle bin' }).hover();
  await expect(names(page)).toHaveCount(0);
  await press(page, 'Undo');
  await expect(names(page)).toHaveCount(2);

  await row(page, files[0]).click();
  await press(bar, 'Select all');
  await choose(page, files[0], 'Move…');
  const dialog = page.getByRole('dialog');
  while (await dialog.getByLabel('Parent folder').isEnabled()) await press(dialog, 'Parent folder');
  await press(dialog, 'Common Files');
  await dialog.getByLabel('Filter folders').fill(folder.split('/')[1]);
  await press(dialog, folder.split('/')[1]);
  await submit(page, 'Move here');
  expect(String(await ana.get(`${folder}/${files[1]}`))).toBe('b');
});

test('a group and a role lead to their people @long', async ({ page, admin }) => {
  const [group, role] = [unique('North'), unique('Desk')];
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  await admin.call('PUT', `/a/user/${group}`, { IsGroup: true, GroupPath: '/', GroupLabel: group });
  await admin.call('PUT', `/a/user/${ana.login}`, { GroupPath: `/${group}` });
  const Uuid = crypto.randomUUID();
  await admin.call('PUT', `/a/role/${Uuid}`, { Uuid, Label: role });
  await admin.call('PUT', `/a/user/roles/${ben.login}`, { Roles: [{ Uuid }] });
  await signIn(page, admin, '/admin/roles');
  const people = page.getByRole('table', { name: 'People' }).locator('tbody tr');
  for (const [name, member] of [
    [group, ana],
    [role, ben],
  ] as const) {
    await page.goto('/admin/roles');
    const link = page.getByRole('row', { name }).getByRole('link', { name: 'Show people' });
    await expect(link).toBeVisible();
    await inspect(page, 'groups');
    await link.click();
    await expect(people).toHaveText([new RegExp(member.login)]);
    await expect(page.locator('.chip')).toContainText(name);
    await inspect(page, `people-of-${member.name.slice(0, 3)}`);
  }
});

test('the page says who opens a link, and counts only one’s own storage @long', async ({
  page,
  admin,
  context,
}) => {
  await context.grantPermissions(['clipboard-write']);
  const folder = await folderWith(admin, { 'plan.txt': 'of somebody else' });
  await signIn(page, await admin.createUser('Ana'), `/f/${folder}`);
  await expect(page.locator('.side')).toContainText(/(?<![\d.])0 B used/);
  await choose(page, 'plan.txt', 'Copy link');
  await expect(page.getByText('It opens only for people who have access')).toBeVisible();
  await choose(page, 'plan.txt', 'Details and tags');
  await page.getByText('Checksum').click();
  await expect(page.getByText(/^[0-9a-f]{64}$/)).toBeVisible();
  await inspect(page, 'checksum');
});
