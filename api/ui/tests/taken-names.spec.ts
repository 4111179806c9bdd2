import type { Page } from '@playwright/test';
import { button, choose, folderWith, names, row } from './support/files';
import { expect, signIn, test, unique, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { createLink } from './support/shares';
import { press } from './support/steps';

const question = (page: Page) => page.getByRole('dialog', { name: /already exist/ });
const choiceOf = (page: Page, name: string) => question(page).getByLabel(name, { exact: true });

const stat = (client: Client, path: string) =>
  client.call('GET', `/a/tree/stat/${path}`) as Promise<{ Node: { Uuid: string; Etag: string } }>;

async function answer(page: Page, choices: Record<string, string>) {
  for (const [name, label] of Object.entries(choices))
    await choiceOf(page, name).selectOption({ label });
  await press(question(page), 'Continue');
}

async function expectFiles(client: Client, folder: string, files: Record<string, string>) {
  for (const [name, text] of Object.entries(files))
    await expect.poll(() => client.get(`${folder}/${name}`).then(String, String)).toBe(text);
}

test('a dragged folder is merged, with a choice for each file', async ({ page, admin }) => {
  const saved = unique('saved');
  const files: Record<string, string> = { 'R/free': 'new', 'R/kind': 'new', 'To/R/kind/x': 'old' };
  for (const name of [`Sub/${saved}`, 'both.txt', 'skip', 'Shared/x'])
    Object.assign(files, { [`R/${name}`]: 'new', [`To/R/${name}`]: 'old' });
  const folder = await folderWith(admin, files);
  await createLink(admin, `${folder}/To/R/Shared`, ['Download']);
  await signIn(page, admin, `/f/${folder}`);
  await row(page, 'R').dragTo(row(page, 'To'));
  await answer(page, { R: 'Merge' });
  await expect(choiceOf(page, 'R/Shared').locator('[value=version]')).toBeDisabled();
  await inspect(page, 'taken-names');
  await answer(page, { 'R/both.txt': 'Keep both', 'R/skip': 'Skip' });
  await expect(page.getByText('R moved to To, 1 item skipped')).toBeVisible();
  await expectFiles(admin, `${folder}/To/R`, {
    free: 'new',
    [`Sub/${saved}`]: 'new',
    'both.txt': 'old',
    'both (2).txt': 'new',
    skip: 'old',
    'kind/x': 'old',
    'kind (2)': 'new',
    'Shared/x': 'old',
    'Shared (2)/x': 'new',
  });
  await expectFiles(admin, 'common-files/recycle_bin', { [saved]: 'new' });
  await row(page, 'R').dblclick();
  await expect(names(page)).toHaveText(['skip']);
});

test('a restore keeps a folder whole, and asks about each namesake', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const top = 'personal-files';
  for (const name of ['Z', 'Z/A'])
    await ana.call('POST', '/a/tree/create', {
      Nodes: [{ Path: `${top}/${name}`, Type: 'COLLECTION' }],
    });
  for (const name of ['Z/A/1', 'Z/2', 'b']) await ana.put(`${top}/${name}`, 'old');
  for (const name of ['Z/A', 'Z', 'b', 'b']) {
    await ana.call('POST', '/a/tree/delete', { Nodes: [{ Path: `${top}/${name}` }] });
    await ana.put(`${top}/b`, 'new');
  }
  await signIn(page, ana, `/f/${top}/recycle_bin`);
  await row(page, 'A').click();
  await page.keyboard.press('Control+a');
  await press(page, 'Restore');
  const forAll = question(page).getByLabel('For all 2 files');
  await expect(forAll).toHaveValue('both');
  await inspect(page, 'namesakes');
  await forAll.selectOption('skip');
  await answer(page, {});
  await expect(page.getByText('2 items restored')).toBeVisible();
  await expect(names(page)).toHaveCount(2);
  await expectFiles(ana, top, { 'Z/A/1': 'old', 'Z/2': 'old', b: 'new' });
});

test('the dialog, a paste, an undo and a restore ask too @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { a: 'new', 'To/a': 'old' });
  await signIn(page, admin, `/f/${folder}`);
  await choose(page, 'a', 'Move…');
  await press(page.getByRole('dialog'), 'To');
  await press(page, 'Move here');
  await press(question(page), 'Cancel');
  await expectFiles(admin, folder, { a: 'new', 'To/a': 'old' });
  await press(page, 'Move here');
  await answer(page, { a: 'Keep both' });
  await button(page, 'Undo').hover();
  await admin.put(`${folder}/a`, 'third');
  await press(page, 'Undo');
  await answer(page, { a: 'Keep both' });
  await expect(names(page)).toHaveText(['To', 'a', 'a (2)']);

  await row(page, 'a').click();
  await page.keyboard.press('Delete');
  await expect(page.getByText('moved to the recycle bin')).toBeVisible();
  await button(page, 'Undo').hover();
  await admin.put(`${folder}/a`, 'fourth');
  await press(page, 'Undo');
  await answer(page, { a: 'Keep both' });
  await expect(names(page)).toHaveText(['To', 'a', 'a (2)', 'a (3)']);

  await row(page, 'a').click();
  await page.keyboard.press('F2');
  await page.keyboard.type('To\n');
  await expect(page.getByRole('dialog')).toContainText('already in use');
  await expect(page.getByRole('dialog')).not.toContainText(/step|batch/i);
  await press(page, 'Cancel');
  await page.keyboard.press('Control+c');
  await row(page, 'To').dblclick();
  await expect(names(page)).toHaveText(['a']);
  await page.keyboard.press('Control+v');
  await answer(page, { a: 'New version' });
  await expect(page.getByText('a copied to To')).toBeVisible();
  await expectFiles(admin, folder, {
    a: 'fourth',
    'To/a': 'fourth',
    'a (2)': 'new',
    'a (3)': 'third',
  });
});

test('a merge between datasources keeps versions and late arrivals @long', async ({
  page,
  admin,
}) => {
  const name = unique('Far');
  const far = `personal-files/${name}`;
  const folder = await folderWith(
    admin,
    Object.fromEntries(['a', 'b', 'c'].map((it) => [`${name}/${it}`, 'new'])),
  );
  await admin.mkdir(far);
  for (const file of ['a', 'b']) await admin.put(`${far}/${file}`, 'old');
  const { Node } = await stat(admin, `${far}/a`);
  await page.route('**/a/tree/batch', async (route) => {
    const sent = route.request().postDataJSON() as { Operations: Record<string, string>[] };
    const [{ Type, Path }] = sent.Operations;
    if (Type === 'DELETE' && Path === `${folder}/${name}`) await admin.put(`${Path}/late`, 'late');
    await route.continue();
  });
  await signIn(page, admin, `/f/${folder}`);
  await row(page, name).dragTo(page.locator('a[href="/f/personal-files"]'));
  await page.getByRole('menuitem', { name: 'Move here' }).click();
  await answer(page, { [name]: 'Merge' });
  await answer(page, { [`${name}/b`]: 'Keep both' });
  await expect(page.getByText(`${name} moved to`)).toBeVisible();
  await expectFiles(admin, far, { a: 'new', b: 'old', 'b (2)': 'new', c: 'new' });
  expect(await (await admin.send('GET', `/dav/${far}/a?versionId=${Node.Etag}`)).text()).toBe(
    'old',
  );
  await row(page, name).dblclick();
  await expect(names(page)).toHaveText(['late']);
});

test('a folder is not merged if it is restricted during the question @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin, { 'R/secret': 'secret', 'To/R/x': '' });
  const { uuid } = await admin.createUser('Ben');
  const { Node } = await stat(admin, `${folder}/R`);
  await signIn(page, { ...admin, login: `${admin.login} ` }, `/f/${folder}`);
  await row(page, 'R').dragTo(row(page, 'To'));
  await expect(question(page)).toBeVisible();
  await admin.call('PUT', '/a/acl', {
    RoleID: uuid,
    NodeID: Node.Uuid,
    Action: { Name: 'deny', Value: '1' },
  });
  await answer(page, { R: 'Merge' });
  await expect(page.getByRole('alert')).toContainText('rights of their own');
  await expectFiles(admin, folder, { 'R/secret': 'secret' });
});
