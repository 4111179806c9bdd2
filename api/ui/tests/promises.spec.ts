// A dialog or a button does what it says, and neither more nor twice.
import type { Page } from '@playwright/test';
import { button, choose, folderWith, names, row } from './support/files';
import { expect, signIn, test, unique, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, press, say, submit } from './support/steps';
import { onDisk, upload } from './support/uploads';

const recycle = (client: Client, ...paths: string[]) =>
  client.call('POST', '/a/tree/batch', {
    Operations: paths.map((Path) => ({ Type: 'DELETE', Path })),
  });

/** Creates a cell with a folder of its own, opens it, and returns its path. */
async function openNewCell(page: Page, owner: Client) {
  await signIn(page, owner, '/links');
  await press(page, 'New cell');
  await submit(page, 'Create cell', { Name: 'Piers' });
  await expect(page.locator('.say')).toBeVisible();
  return new URL(page.url()).pathname.replace('/f/', '');
}

test('a restore asks before it displaces another file @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'status.txt': 'old' });
  await recycle(admin, `${folder}/status.txt`);
  await signIn(page, admin, `/f/${folder}`);
  await press(page, 'Previous change');
  await expect(names(page)).toHaveText(['status.txt']);
  await admin.put(`${folder}/status.txt`, 'newer');
  await choose(page, 'status.txt', 'Restore…');
  await press(page.getByRole('dialog'), 'Restore');
  const question = page.getByRole('dialog', { name: 'already exists' });
  await expect(question.getByLabel('status.txt')).toHaveValue('both');
  await inspect(page, 'displacing');
  await press(question, 'Continue');
  await expect(page.getByText('status.txt restored')).toBeVisible();
  expect(String(await admin.get(`${folder}/status.txt`))).toBe('newer');
  expect(String(await admin.get(`${folder}/status (2).txt`))).toBe('old');
});

test('a filter limits “Delete all”, and Enter opens its folder @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  for (const name of ['draft', 'kept', 'letter']) await ana.put(`personal-files/${name}`, name);
  for (const name of ['Tax', 'Taxi']) await ana.mkdir(`personal-files/${name}`);
  await recycle(ana, 'personal-files/draft', 'personal-files/kept');
  await signIn(page, ana, '/f/personal-files/recycle_bin');
  await expect(names(page)).toHaveCount(2);
  await fill(page, { 'Filter names and tags': 'draft' });
  await expect(names(page)).toHaveText(['draft']);
  await press(page, 'Delete all');
  await submit(page, 'Delete permanently');
  await fill(page, { 'Filter names and tags': '' });
  await expect(names(page)).toHaveText(['kept']);

  await page.goto('/f/personal-files');
  await choose(page, 'letter', 'Move…');
  const dialog = page.getByRole('dialog');
  await expect(button(dialog, 'Taxi')).toBeVisible();
  await fill(dialog, { 'Filter folders': 'tax' });
  await page.keyboard.press('Enter');
  await expect(dialog).toContainText('› Tax');
  await submit(page, 'Move here');
  await ana.get('personal-files/Tax/letter');
});

test('a link and a cell cannot expire in the past @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'a.txt': 'a' });
  await signIn(page, admin, `/f/${folder}`);
  const dialog = page.getByRole('dialog');
  for (const command of ['Public link…', 'Share…']) {
    await choose(page, 'a.txt', command);
    if (command === 'Share…') await dialog.getByText('Description, expiry').click();
    await dialog.getByLabel('Expires').fill('2020-01-01');
    await dialog.locator('[type=submit]').click();
    await expect(dialog.getByRole('alert')).toContainText('The expiry date is in the past');
    await inspect(page, `expiry-${command.length}`);
    await press(dialog, 'Cancel');
  }
});

test('a new group does not take the name of another @long', async ({ page, admin }) => {
  const name = unique('North');
  await signIn(page, admin, '/admin/roles');
  await press(page, 'New group');
  await submit(page, 'Create group', { Name: name });
  await press(page, 'New group');
  const dialog = page.getByRole('dialog');
  await fill(dialog, { Name: ' ' });
  await expect(button(dialog, 'Create group')).toBeDisabled();
  await fill(dialog, { Name: ` ${name.toUpperCase()}` });
  await press(dialog, 'Create group');
  await expect(dialog.getByRole('alert')).toContainText(`already a group named ${name}`);
  await inspect(page, 'taken-group');
});

test('groups of one name are told apart by their paths @long', async ({ page, admin }) => {
  const [top, name, workspace] = [unique('Sales'), unique('North'), unique('offers')];
  for (const [GroupPath, GroupLabel] of [
    ['/', top],
    ['/', name],
    [`/${top}`, name],
  ])
    await admin.call('PUT', `/a/user/${GroupLabel}`, { IsGroup: true, GroupPath, GroupLabel });
  await signIn(page, admin, '/admin/workspaces');
  await press(page, 'New workspace');
  await submit(page, 'Create workspace', { Name: workspace });
  await chooseAction(page, workspace, 'Access');
  await press(page, 'Set access');
  await page.getByRole('dialog').locator('input[role=combobox]').fill(name);
  const option = page.getByRole('option', { name: `${top}/${name}` });
  await expect(option).toBeVisible();
  await inspect(page, 'group-paths');
  await option.click();
  await submit(page, 'Save access');
  await expect(page.getByRole('complementary')).toContainText(`${top}/${name}`);
});

test('a wrong password is sent once @long', async ({ page, admin }) => {
  await signIn(page, await admin.createUser('Ana'), '/me/security');
  let guesses = 0;
  page.on('request', (request) => request.postData()?.includes('a typing error') && guesses++);
  await press(page, 'Change password');
  const dialog = page.getByRole('dialog');
  await fill(dialog, {
    'Current password': 'a typing error',
    'New password': 'a bridge too far',
    'New password again': 'a bridge too far',
  });
  await press(dialog, 'Change password');
  await expect(dialog.getByRole('alert')).toContainText('wrong');
  expect(guesses).toBe(1);
});

test('a double click restores once, and a tag needs no Enter @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'a.txt': 'first' });
  await admin.put(`${folder}/a.txt`, 'second');
  await signIn(page, admin, `/f/${folder}`);
  let restores = 0;
  page.on('request', (request) => request.postData()?.includes('REVERT') && restores++);
  await choose(page, 'a.txt', 'Versions');
  await button(page.getByRole('complementary'), 'Restore').dblclick();
  await expect(page.getByText('restored as a new version')).toBeVisible();
  await choose(page, 'a.txt', 'Details and tags');
  await page.getByLabel('Add a tag').fill('urgent');
  await page.getByLabel('Add a tag').blur();
  await expect(page.getByLabel('Remove tag urgent')).toBeVisible();
  expect(restores).toBe(1);
});

test('an attachment stays the file that was sent @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const cell = await openNewCell(page, ana);
  await upload(page, onDisk('offer.txt', 'sent'), 'Attach files');
  const attachment = page.locator('.attached');
  await expect(attachment).toHaveText(/offer.txt\s*4 B/);
  await expect(attachment).toHaveAttribute('href', `/f/${cell}?item=offer.txt`);
  await ana.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'MOVE', Path: `${cell}/offer.txt`, Target: `${cell}/first.txt` }],
  });
  await ana.put(`${cell}/offer.txt`, 'another one');
  await expect(attachment).toHaveText(/first.txt\s*4 B/);
  await attachment.click();
  await expect(row(page, 'first.txt')).toHaveAttribute('aria-selected', 'true');
  await page.goto(`/f/${cell}`);
  await page.getByRole('button', { name: 'Delete message' }).click();
  await inspect(page, 'delete-message');
  await submit(page, 'Delete');
  await expect(attachment).toBeHidden();
});

test('a draft and an unsent message outlast the chat’s panel @long', async ({ page, admin }) => {
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  await page.routeWebSocket('**/ws/chat', (socket) => {
    const server = socket.connectToServer();
    socket.onMessage(async (frame) => {
      if (String(frame).includes('"POST"')) await released;
      server.send(frame);
    });
  });
  await openNewCell(page, await admin.createUser('Ana'));
  await say(page, 'On its way');
  await page.locator('.say textarea').fill('Half a thought');
  await press(page, 'Hide chat');
  await press(page, 'Show chat');
  await expect(page.locator('.say textarea')).toHaveValue('Half a thought');
  await expect(page.locator('.msg')).toHaveText([/Sending.*On its way/s]);
  release();
  await expect(page.locator('.msg:not(.soft)')).toHaveText([/On its way/]);
  await expect(page.locator('.msg')).toHaveCount(1);
});

test('a text outlasts the end of the session @long', async ({ page, admin, context }) => {
  const ana = await admin.createUser('Ana');
  await ana.put('personal-files/a.txt', '');
  await signIn(page, ana, '/f/personal-files');
  await choose(page, 'a.txt', 'Edit');
  await page.getByRole('textbox', { name: 'Your text' }).fill('kept');
  await ana.call('DELETE', '/a/skep/sessions');
  await page.keyboard.press('Control+s');
  const question = page.getByRole('dialog', { name: 'Your session has ended' });
  await expect(question).toBeVisible();
  await inspect(page, 'session-ended');
  const opened = context.waitForEvent('page');
  await press(question, 'Sign in');
  const tab = await opened;
  await tab.waitForURL(/login/);
  await signIn(tab, ana);
  await tab.close();
  // After a quick sign-in, the first save is still being retried, and succeeds.
  await expect(page.getByText('Saving…')).toBeHidden();
  const save = page.getByRole('button', { name: 'Save', exact: true });
  if (await save.isEnabled()) await save.click();
  await expect(page.getByText('All changes saved')).toBeVisible();
  expect(String(await ana.get('personal-files/a.txt'))).toBe('kept');
});

test('a file that a colleague has locked is not offered for editing @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin, { 'a.txt': 'a' });
  await signIn(page, admin, `/f/${folder}`);
  await choose(page, 'a.txt', 'Lock');
  await expect(names(page)).toHaveText(['a.txt']);
  await page.context().clearCookies();
  await signIn(page, await admin.createUser('Ben'), `/f/${folder}`);
  await row(page, 'a.txt').click({ button: 'right' });
  await expect(page.getByRole('menuitem', { name: 'Preview' })).toBeVisible();
  await expect(page.getByRole('menuitem', { name: 'Edit', exact: true })).toBeHidden();
});

test.describe('on a phone', () => {
  test.use({ hasTouch: true, viewport: { width: 390, height: 800 } });

  test('a row is not left selected by its menu @long', async ({ page, admin }) => {
    const folder = await folderWith(admin, { 'a.txt': 'a', 'b.txt': 'b' });
    await signIn(page, admin, `/f/${folder}`);
    await row(page, 'a.txt').getByRole('button').last().tap();
    await page.getByRole('menuitem', { name: 'Add to favourites' }).tap();
    await expect(page.getByRole('toolbar', { name: 'Selection' })).toBeHidden();
  });

  test('a long name keeps its end @long', async ({ page, admin }) => {
    const name = 'Holiday at the lake with the whole family IMG_20240712_0042.txt';
    await signIn(page, admin, `/f/${await folderWith(admin, { [name]: 'a' })}`);
    await expect(names(page)).toHaveText([name]);
    const drawn = await row(page, name)
      .locator('.ext')
      .evaluate((end) => getComputedStyle(end, '::before').content);
    expect(drawn).toContain('2_0042');
    await expect(row(page, name).getByRole('link')).toHaveAccessibleName(name);
    await inspect(page, 'long-name');
  });
});

test('a group can be renamed @long', async ({ page, admin }) => {
  const [name, renamed] = [unique('North'), unique('South')];
  await admin.call('PUT', `/a/user/${name}`, { IsGroup: true, GroupPath: '/', GroupLabel: name });
  await signIn(page, admin, '/admin/roles');
  await chooseAction(page, `/${name}`, 'Edit');
  await inspect(page, 'rename-group');
  await submit(page, 'Save group', { Name: renamed });
  await expect(page.getByRole('cell', { name: renamed, exact: true })).toBeVisible();
  await expect(page.getByRole('cell', { name, exact: true })).toBeHidden();
});

test('a refusal for a quota names sizes as the page does @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await admin.call('PUT', `/a/user/${ana.login}`, { Attributes: { 'skep:quota_bytes': '9000' } });
  await ana.put('personal-files/a.txt', 'a'.repeat(5000));
  await signIn(page, ana, '/f/personal-files');
  await upload(page, onDisk('b.txt', 'b'.repeat(5000)));
  await expect(page.getByText(/enough room: .?5 KB.? of .?9 KB.? are used/)).toBeVisible();
  await inspect(page, 'over-quota');
});
