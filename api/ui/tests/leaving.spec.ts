import type { Page } from '@playwright/test';
import { button, choose, folderWith } from './support/files';
import { expect, signIn, test, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell, createLink } from './support/shares';
import { chooseAction, fill, pick, press, submit } from './support/steps';

const listed = (page: Page, name: string) => page.getByRole('list', { name }).getByRole('listitem');
const stopping = (page: Page) => listed(page, 'Shares that stop working');
const stopped = (page: Page) => listed(page, 'Shares that no longer work');

/** Opens a dialog about a person, and types the confirmation. */
async function begin(page: Page, leaver: Client, action: string) {
  await fill(page, { 'Filter people': leaver.login });
  await expect(page.getByRole('table', { name: 'People' }).locator('tbody tr')).toHaveCount(1);
  await chooseAction(page, leaver.name, action);
  await fill(page, { [`Type ${leaver.login} to confirm`]: leaver.login });
}

async function deny(admin: Client, path: string, ...people: Client[]) {
  const { Node } = (await admin.call('GET', `/a/tree/stat/${path}`)) as { Node: { Uuid: string } };
  const Action = { Name: 'deny', Value: '1' };
  for (const { uuid } of people)
    await admin.call('PUT', '/a/acl', { RoleID: uuid, NodeID: Node.Uuid, Action });
}

test('a leaver with cells, a link, a lock and denials loses only the named share @long', async ({
  page,
  newPage,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const member = await admin.createUser('Ben');
  const heir = await admin.createUser('Cleo');
  const common = await folderWith(admin, { 'HR/pay': 'pay', 'Site/Bids/bid': '', 'Site/map': '' });
  await deny(admin, `${common}/HR`, ana, heir);
  await deny(admin, `${common}/Site/Bids`, ana);
  await ana.mkdir('personal-files/Plans');
  await ana.put('personal-files/Plans/deck.txt', 'deck');
  const plans = await createCell(ana, ['personal-files/Plans'], member);
  const site = await createCell(ana, [`${common}/Site`], member);
  const link = await createLink(ana, 'personal-files/Plans', ['Preview', 'Download']);
  const deck = `${plans.Slug}/deck.txt`;
  await member.get(`${site.Slug}/map`);
  const anas = await newPage();
  await signIn(anas, ana, '/f/personal-files/Plans');
  await choose(anas, 'deck.txt', 'Lock');
  await expect
    .poll(async () => (await member.send('PUT', `/dav/${deck}`, 'deck')).status)
    .toBe(423);
  await anas.close();

  await signIn(page, admin, '/admin/people');
  await begin(page, ana, 'Delete account');
  await expect(page.getByRole('dialog')).toContainText('personal files (1 file, 4 B)');
  await expect(stopping(page)).toHaveText(Array(3).fill(/Nobody takes it over/));
  await expect(button(page, 'Delete account')).toBeDisabled();
  await inspect(page, 'no-heir');
  await pick(page, heir.name);
  await expect(stopping(page).filter({ hasText: 'Public link' })).toContainText('its address');
  await page.getByLabel('Keep their public links working').check();
  await expect(stopping(page)).toHaveText([/Piers.*had a block/s]);
  await page.getByText('Shares that keep working (2)').click();
  await inspect(page, 'preview');
  await ana.get('personal-files/Plans/deck.txt');

  await press(page, 'Delete account');
  await expect(page.getByRole('dialog')).toContainText(`${heir.name} has taken over`);
  await expect(stopped(page)).toHaveText([/Piers.*had a block/s]);
  await inspect(page, 'result');
  await submit(page, 'Done');

  await member.put(deck, 'unlocked');
  const inherited = await heir.get(`personal-files/Files of ${ana.login}/Plans/deck.txt`);
  expect(String(inherited)).toBe('unlocked');
  expect(await (await page.request.get(link.LinkUrl)).text()).toContain('deck.txt');
  expect((await member.send('GET', `/dav/${site.Slug}/Bids/bid`)).status).toBe(404);
  expect((await admin.send('GET', `/a/user/${ana.login}`)).status).toBe(404);
});

test('files that were left without an owner are handed over later @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  await ana.put('personal-files/deck.txt', 'deck');
  await signIn(page, admin, '/admin/people');
  await begin(page, ana, 'Delete account');
  await page.getByLabel('Leave their files without an owner').check();
  await submit(page, 'Delete account');
  const home = page.getByRole('row', { name: ana.uuid });
  await expect(home).toContainText('1 file, 4 B');
  await inspect(page, 'ownerless');

  await chooseAction(page, ana.uuid, 'Hand over');
  await pick(page, admin.login);
  await inspect(page, 'ownerless-heir');
  await submit(page, 'Hand over');
  await expect(home).toBeHidden();
  expect(String(await admin.get(`personal-files/Files of ${ana.uuid}/deck.txt`))).toBe('deck');
});

test('a hand-over whose answer was lost still names what it ended @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const heir = await admin.createUser('Cleo');
  await ana.put('personal-files/deck.txt', 'deck');
  await createLink(ana, 'personal-files/deck.txt', ['Download']);
  await signIn(page, admin, '/admin/people');
  await begin(page, ana, 'Hand over');
  await expect(button(page, 'Hand over')).toBeDisabled();
  await pick(page, heir.name);
  await page.route('**/hand-over', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  });
  await press(page, 'Hand over');
  await expect(stopped(page)).toHaveText([/deck\.txt/]);
  await submit(page, 'Done');
  await expect(page.getByRole('row', { name: ana.name })).toContainText('disabled');
});
