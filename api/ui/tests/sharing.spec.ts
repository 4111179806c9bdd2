import type { Page } from '@playwright/test';
import { checkAccessibility, expect, signIn, test, unique, type Client } from './support/fixture';
import { chooseAction, fill, goTo, pick, press, say, submit } from './support/steps';

/** Signs in, and opens a command for a new folder that contains `deck.txt`. */
async function shareFolder(page: Page, owner: Client, command: RegExp) {
  const parent = `common-files/${unique('bridge')}`;
  await owner.mkdir(parent);
  await owner.mkdir(`${parent}/Drawings`);
  await owner.put(`${parent}/Drawings/deck.txt`, 'deck');
  await signIn(page, owner, `/f/${parent}`);
  await page.getByRole('row', { name: 'Drawings' }).click({ button: 'right' });
  await page.getByRole('menuitem', { name: command }).click();
}

test('a member on another node finds a new cell, chats in it, and is removed @long', async ({
  page,
  newPage,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const bens = await newPage(1);
  await signIn(bens, ben, '/links');
  await shareFolder(page, ana, /^Share/);
  await pick(page, ben.name);
  await expect(page.getByRole('dialog')).toContainText('2 people have access to 1 item');
  await checkAccessibility(page);
  await submit(page, 'Create cell', { Name: 'Deck team' });

  await bens.getByRole('link', { name: 'Notifications, 1 unread' }).click();
  await bens.getByRole('main').getByRole('link', { name: 'Deck team' }).click();
  await expect(bens.getByRole('row', { name: 'deck' })).toBeVisible();
  await say(page, '<img src=x> is only text');
  await expect(bens.getByRole('log')).toContainText('<img src=x> is only text');
  await say(bens, `Thanks, @${ana.login}`);
  await expect(page.getByRole('log')).toContainText('Thanks');
  await checkAccessibility(page);
  const file = `${new URL(page.url()).pathname.replace('/f/', '/dav/')}/deck.txt`;
  expect((await ben.send('PUT', file, 'changed')).status).toBe(403);

  await press(page, 'Invite');
  await press(page, `Remove ${ben.name}`);
  await submit(page, 'Save cell');
  await expect(bens.getByRole('row', { name: 'deck' })).toBeHidden();
  expect((await ben.send('GET', file)).status).toBe(404);
});

test('saving a link keeps what was changed elsewhere meanwhile @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await shareFolder(page, ana, /^Public link/);
  const dialog = page.getByRole('dialog');
  const save = async (action: string) => {
    const saved = page.waitForResponse((it) => it.url().endsWith('/a/share/link') && it.ok());
    await press(dialog, action);
    return (await saved).json();
  };
  await ana.call('PUT', '/a/share/link', {
    ShareLink: { ...(await save('Create link')), Permissions: ['Preview'] },
    UpdatePassword: 'over the river',
  });
  await expect(dialog.getByRole('textbox', { name: 'Public link' })).toBeVisible();
  await fill(dialog, { 'Max. downloads': '3' });
  expect(await save('Save link')).toMatchObject({
    MaxDownloads: '3',
    PasswordRequired: true,
    Permissions: ['Preview'],
  });
});

test('a public link needs its password, and stops when it is turned off', async ({
  page,
  admin,
  request,
}) => {
  await shareFolder(page, await admin.createUser('Ana'), /^Public link/);
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Ask for a password').check();
  await fill(dialog, { Password: 'over the river' });
  await press(dialog, 'Create link');
  const address = await dialog.getByRole('textbox', { name: 'Public link' }).inputValue();
  await fill(dialog, { 'Max. downloads': '3' });
  await press(dialog, 'Save link');
  await press(dialog, 'Show QR code');
  await expect(dialog.getByAltText('QR code')).toBeVisible();
  await checkAccessibility(page);
  await submit(page, 'Done');

  const download = (password: string) =>
    request.get(`${address}/dav/deck.txt`, {
      headers: { authorization: `Basic ${btoa(`guest:${password}`)}` },
    });
  expect((await download('a wrong guess')).status()).toBe(401);
  expect(await (await download('over the river')).text()).toBe('deck');
  await page.locator('nav a[href="/links"]').click();
  await expect(page.getByRole('main')).toContainText('1 of 3 downloads used');
  await chooseAction(page, 'Drawings', 'Turn off link');
  await submit(page, 'Turn off link');
  expect((await request.get(address)).status()).toBe(404);
});

test('an external contact is visible to a team only while its owner says so @long', async ({
  page,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const guest = unique('femi');
  const benSees = async () => (await ben.send('GET', `/a/user/${guest}`)).ok;
  await signIn(page, ana, '/contacts');
  await press(page, 'New team');
  await pick(page, ben.name);
  await submit(page, 'Create team', { Name: 'Surveyors' });
  await press(page, 'New external contact');
  await submit(page, 'Create contact', { Name: 'Femi Ade', Username: guest });
  expect(await benSees()).toBe(false);

  await page.getByRole('button', { name: 'Femi Ade' }).click();
  await press(page, 'Visibility');
  await pick(page, 'Surveyors');
  await checkAccessibility(page);
  await submit(page, 'Save visibility');
  expect(await benSees()).toBe(true);
  await press(page, 'Visibility');
  await page.getByRole('checkbox', { name: 'Surveyors Can see' }).uncheck();
  await submit(page, 'Save visibility');
  expect(await benSees()).toBe(false);
});

test('a message written while its node is dead appears once @long', async ({
  page,
  admin,
  cluster,
}) => {
  await signIn(page, await admin.createUser('Ana'), '/links');
  await press(page, 'New cell');
  await submit(page, 'Create cell', { Name: 'Notes' });
  await say(page, 'before');
  const messages = page.locator('.msg:not(.soft)');
  await expect(messages).toHaveText([/before/]);
  await cluster.kill(0);
  await say(page, 'during');
  await expect(messages).toHaveText([/before/, /during/]);
  await goTo(page, 'Contacts');
  await goTo(page, 'Notes');
  await expect(messages).toHaveText([/before/, /during/]);
  await messages.first().getByRole('button', { name: 'Delete message' }).click();
  await submit(page, 'Delete');
  await expect(messages).toHaveText([/during/]);
});

test('a file has comments, and notifies those who watch it', async ({ page, admin }) => {
  const folder = `common-files/${unique('watched')}`;
  await admin.mkdir(folder);
  await admin.put(`${folder}/plan.txt`, 'one');
  await signIn(page, await admin.createUser('Ana'), `/f/${folder}`);
  await page.getByRole('row', { name: 'plan' }).click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Details' }).click();
  await press(page, 'Watch for changes');
  await expect(page.getByRole('button', { name: 'Stop watching' })).toBeVisible();
  await page.getByRole('tab', { name: 'Comments' }).click();
  await say(page, 'Is this final?');
  await expect(page.locator('.msg:not(.soft)')).toContainText('Is this final?');
  await admin.put(`${folder}/plan.txt`, 'two');
  await page.getByRole('link', { name: /Notifications, \d unread/ }).click();
  await expect(page.getByRole('main')).toContainText('plan.txt');
  await expect(page.getByRole('link', { name: 'Notifications', exact: true })).toBeVisible();
});
