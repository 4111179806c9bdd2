// The console's choosers, names and branding.

import { patternOf, wordsOf } from '../src/admin/policies/patterns';
import { button, folderWith } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell, createLink, createTeam, editableBy } from './support/shares';
import { chooseAction, fill, pick, press, submit } from './support/steps';
import { onDisk, upload } from './support/uploads';

test('a form keeps every pattern, and takes words literally', () => {
  for (const pattern of ['a|b', '(?i)^(a\\.b|c)$', 'a,b', '\\d+', '^(a)|(b)$', ' a', 'a|', 'a\\|b'])
    expect(patternOf(wordsOf(pattern))).toBe(pattern);
  expect(patternOf({ mode: 'part', text: 'C++, (old),', matchesCase: false })).toBe(
    '(?i)C\\+\\+|\\(old\\)',
  );
  expect(patternOf({ mode: 'whole', text: ' , ', matchesCase: false })).toBe('');
});

test('a rule is put together by choosing, and ignores case @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const files = { 'a-CONFIDENTIAL': 403, 'b-PRÜFUNG': 403, open: 200 };
  const folder = await folderWith(
    ana,
    Object.fromEntries(Object.keys(files).map((it) => [it, ''])),
  );
  const [name, dialog] = [folder.split('/')[1], page.getByRole('dialog').last()];
  await signIn(page, admin, '/admin/policies');
  await press(page, 'New rule');
  await dialog.getByLabel('downloading').check();
  await press(dialog, 'Browse…');
  await press(dialog, 'Common Files');
  await fill(dialog, { 'Filter folders': name });
  await press(dialog, name);
  await press(dialog, 'Choose');
  await expect(page.getByLabel('In this folder')).toHaveValue(folder);
  await fill(dialog, { 'In this folder': `Common Files/${name}` });
  await pick(page, ana.name);
  await press(dialog, 'File name');
  await fill(dialog, { 'Value for the file name': 'confidential, prüfung' });
  await press(dialog, 'Office hours');
  await dialog.getByLabel('Test of the time').selectOption('is within');
  for (const day of ['Sat', 'Sun']) await dialog.getByLabel(day).check();
  await fill(dialog, { From: '00:00', Until: '00:00' });
  await inspect(page, 'rule');
  await submit(page, 'Try rule', { Name: name });
  const draft = page.getByRole('region', { name: 'Draft' });
  await expect(draft).toContainText('Monday to Sunday, 00:00–24:00');
  await press(page, 'Save rule');
  await expect(draft).toBeHidden();
  for (const [file, status] of Object.entries(files))
    expect((await ana.send('GET', `/dav/${folder}/${file}`)).status, file).toBe(status);
  const { LinkUrl } = await createLink(ana, folder, ['Preview']);
  const visited = await page.request.get(`${LinkUrl}/browse/a-CONFIDENTIAL`);
  expect(await visited.text()).toContain('can’t be opened through this link');
  await chooseAction(page, name, 'Delete rule');
  await submit(page, 'Delete rule');
});

test('the audit log follows a file through a cell and a link, with names @long', async ({
  page,
  admin,
  request,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const folder = await folderWith(ana, { 'manual.pdf': 'x' });
  const team = await createTeam(ana, ben);
  await ana.call('PUT', `/a/role/${team.uuid}`, { Policies: editableBy(ben) });
  await ben.get(`${(await createCell(ana, [folder], team)).Slug}/manual.pdf`);
  await request.get(`${(await createLink(ana, folder, ['Download'])).LinkUrl}/download/manual.pdf`);
  await ana.put('personal-files/Notes', '');
  const displayName = unique('Ana Keller');
  await ana.call('PUT', `/a/user/${ana.login}`, { Attributes: { displayName } });
  const line = (hasText: string | RegExp) => page.locator('tbody tr').filter({ hasText });
  const filter = async (field: string, Filter: string) => {
    await page.getByLabel('Filter by').selectOption(field);
    await fill(page, { Filter });
    await press(page, 'Add filter');
    await expect(button(page, `Remove ${field}: ${Filter}`)).toBeVisible();
  };
  await signIn(page, admin, '/admin/audit');
  await filter('Item', folder.replace('common-files', 'Common Files'));
  await expect(line('Create link')).toContainText(folder);
  await line(ben.name).click();
  await press(page, 'Same item');
  await expect(line('')).toHaveCount(3);
  await expect(line('Visitor of the link Folder')).toBeVisible();

  await page.getByRole('button', { name: 'Remove Item' }).click();
  await filter('Person', displayName);
  await expect(line('Change team members')).toContainText(`${ben.login} · Teams: Surveyors`);
  await expect(line(`Files of ${displayName}/Notes`)).toBeVisible();
  await line('Save team or role').first().click();
  await expect(page.getByRole('complementary')).toContainText(`${ben.login} can edit it`);
  await inspect(page, 'audit');
});

test('the audit log shows a changed value before and after @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const [was, is] = ['old', 'new'].map((word) => `${unique(word)}@example.org`);
  for (const email of [was, is])
    await admin.call('PUT', `/a/user/${ana.login}`, { Attributes: { email } });
  await signIn(page, admin, '/admin/audit');
  const line = page.locator('tbody tr').filter({ hasText: ana.login }).first();
  await expect(line).toContainText(`Email: ${was} → ${is}`);
  await inspect(page, 'audit-list');
  await line.click();
  const changes = page.getByRole('list', { name: 'Changes' });
  await expect(changes.getByRole('definition')).toHaveText(`${is} Before: ${was}`);
  await inspect(page, 'audit-changes');
});

test('a workspace gets a plain address and a chosen folder @long', async ({ page, admin }) => {
  const name = (await folderWith(admin)).split('/')[1];
  await signIn(page, admin, '/admin/workspaces');
  await press(page, 'New workspace');
  const dialog = page.getByRole('dialog').last();
  await fill(dialog, { Name: 'Büro Zürich, Straße' });
  await expect(dialog.getByLabel('Address')).toHaveValue('buro-zurich-strasse');
  await press(dialog, 'Choose an existing folder');
  await press(dialog, 'Common Files');
  await fill(dialog, { 'Filter folders': name });
  await press(dialog, name);
  await press(dialog, 'Choose');
  await expect(dialog.getByLabel('Folder', { exact: true })).toHaveValue(`common-files/${name}`);
  await submit(page, 'Create workspace');
  await admin.call('DELETE', '/a/workspace/buro-zurich-strasse');
});

test('the name and logo of the organisation appear on all pages @long', async ({ page, admin }) => {
  const svg =
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1" fill="teal"/></svg>';
  const scripted = JSON.stringify({ Logo: `data:image/svg+xml;base64,${btoa(svg)}` });
  expect((await admin.send('PUT', '/a/skep/organisation', scripted)).status).toBe(400);
  await signIn(page, admin, '/admin/settings');
  await fill(page, { 'Name of the organisation': 'Harbour & Sons' });
  await upload(page, onDisk('logo.png', 'text'), 'Choose a logo');
  await expect(page.getByRole('alert')).toContainText('isn’t a picture');
  await upload(page, onDisk('logo.svg', svg), 'Choose a logo');
  await expect(page.getByAltText('Logo')).toBeVisible();
  await press(page, 'Save organisation settings');
  await expect(page).toHaveTitle(/Harbour & Sons$/);
  await inspect(page, 'organisation');
  await page.context().clearCookies();
  const link = (await createLink(admin, await folderWith(admin), ['Download'])).LinkUrl;
  for (const path of ['/login', link]) {
    await page.goto(path);
    await expect(page.getByText('Harbour & Sons')).toBeVisible();
    await expect(page.locator('img')).toHaveJSProperty('naturalHeight', 128);
    await inspect(page, path.split('/')[1]);
  }
  await admin.call('PUT', '/a/skep/organisation', { Name: '', Logo: '' });
});
