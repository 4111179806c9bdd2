// Working together in cells: adding items, editing, managing, and finding things again.

import { button, choose, folderWith, names, row } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell, createLink, createTeam, editableBy } from './support/shares';
import { fill, goTo, pick, press, submit } from './support/steps';
import { dropFiles, onDisk, upload } from './support/uploads';

test('items join a cell by choosing and by dropping @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const folder = await folderWith(ana, { 'Docs/a': '', 'Video/b': '', 'c.txt': '', 'd.txt': '' });
  const { Slug } = await createCell(ana, [`${folder}/Docs`]);
  const dialog = page.getByRole('dialog');
  await signIn(page, ana, `/f/${Slug}`);
  await press(page, 'Add files');
  await press(dialog, 'Common Files');
  await fill(dialog, { 'Filter names': folder.split('/')[1] });
  await press(dialog, folder.split('/')[1]);
  await dialog.getByLabel('Select Video').check();
  await expect(dialog).toContainText('All paths in this cell will change.');
  await inspect(page, 'add');
  await submit(page, 'Add to the cell');
  await expect(names(page)).toHaveText(['Docs', 'Video']);

  await page.goto(`/f/${folder}`);
  await choose(page, 'c.txt', 'Add to a cell…');
  await submit(page, 'Add to the cell');
  await row(page, 'd.txt').dragTo(page.getByRole('link', { name: 'Piers' }));
  await submit(page, 'Add to the cell');
  await goTo(page, 'Piers');
  await expect(page).toHaveURL(`/f/${Slug}`);
  await expect(button(page, 'New')).toBeHidden();
  await dropFiles(page, [onDisk('e.txt', 'new')]);
  await page.getByRole('menuitem', { name: 'and add to the cell' }).click();
  await expect(names(page)).toHaveText(['Docs', 'Video', 'c.txt', 'd.txt', 'e.txt']);
});

test('a member gives a shared file new versions @long', async ({ page, admin }) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  await ana.put('personal-files/plan.txt', 'one');
  const { Slug } = await createCell(ana, ['personal-files/plan.txt'], ben);
  const stored = async () => String(await ana.get('personal-files/plan.txt'));
  await signIn(page, ben, `/f/${Slug}`);
  await upload(page, onDisk('plan (1).txt', '2'.repeat(1_100_000)), 'Upload a new version');
  await expect(row(page, 'plan.txt')).toContainText('1.1 MB');
  await dropFiles(page, [onDisk('plan.txt', 'three')]);
  await expect.poll(stored).toBe('three');
  await press(page, 'Hide chat');
  await inspect(page, 'file');
  await choose(page, 'plan.txt', 'Versions');
  await expect(page.locator('.times')).toContainText(ben.name);
  await inspect(page, 'versions');
});

test('one recycle bin shows who deleted what, and restores across datasources', async ({
  page,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const name = unique('piers');
  const folder = await folderWith(ana, { [`Drawings/${name}.csv`]: 'x', 'Other/y': '' });
  const { Slug } = await createCell(ana, [`${folder}/Drawings`, `${folder}/Other`], ben);
  await ana.put(`personal-files/${name}.txt`, 'own');
  await ana.send('DELETE', `/dav/personal-files/${name}.txt`);
  await ben.send('DELETE', `/dav/${Slug}/Drawings/${name}.csv`);
  await signIn(page, ana, `/f/${Slug}/Drawings/recycle_bin`);
  await expect(row(page, `${name}.csv`)).toContainText('Piers › Drawings');
  await goTo(page, 'Recycle bin');
  await page.getByLabel('Filter by name').fill(name);
  await expect(row(page, `${name}.csv`)).toContainText(`${ben.name} Piers › Drawings`);
  await inspect(page, 'bins');
  await page.getByRole('grid').press('Control+a');
  await press(page, 'Restore');
  await expect(page.getByText('2 items restored')).toBeVisible();
  expect(String(await ana.get(`${folder}/Drawings/${name}.csv`))).toBe('x');
  expect(String(await ana.get(`personal-files/${name}.txt`))).toBe('own');
});

test('a copied link opens an item wherever its reader has it @long', async ({ page, admin }) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  await ana.mkdir('personal-files/Reports');
  await ana.put('personal-files/Reports/load.md', 'x');
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await signIn(page, ana, '/f/personal-files/Reports');
  await choose(page, 'load.md', 'Copy link');
  await expect(page.getByText('Copied')).toBeVisible();
  const link = await page.evaluate(() => navigator.clipboard.readText());
  await page.context().clearCookies();
  await signIn(page, ben, link);
  await expect(page.getByRole('main')).toContainText('You can’t open this item');
  await createCell(ana, ['personal-files/Reports'], ben);
  await page.reload();
  await expect(row(page, 'load.md')).toHaveAttribute('aria-selected', 'true');
});

test('an owner links from a cell and appoints a manager, who invites @long', async ({
  page,
  admin,
  request,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const eve = await admin.createUser('Eve');
  const { Slug } = await createCell(ana, [await folderWith(ana, { 'deck.txt': 'deck' })], ben);
  await signIn(page, ana, `/f/${Slug}`);
  await choose(page, 'deck.txt', 'Public link…');
  await press(page, 'Create link');
  const address = await page.getByRole('textbox', { name: 'Public link' }).inputValue();
  expect(await (await request.get(`${address}/download`)).text()).toBe('deck');
  await submit(page, 'Done');
  await press(page, 'Hide chat');
  await press(page, 'Clear selection');
  await inspect(page, 'cell');
  await press(page, 'Invite');
  await page.getByLabel(`Access of ${ben.name}`).selectOption('Can manage');
  await expect(page.getByRole('dialog')).toContainText('can invite and remove members');
  await inspect(page, 'manager');
  await submit(page, 'Save cell');

  await page.context().clearCookies();
  await signIn(page, ben, `/f/${Slug}`);
  await press(page, 'Invite');
  await pick(page, eve.name);
  await submit(page, 'Save cell');
  expect(String(await eve.get(`${Slug}/deck.txt`))).toBe('deck');
});

test('the people of a team are counted, and suggested after @ @long', async ({ page, admin }) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const eve = await admin.createUser('Eve');
  const { Slug } = await createCell(ana, [await folderWith(ana)], await createTeam(ana, ben, eve));
  await signIn(page, ana, `/f/${Slug}`);
  await expect(page.getByRole('main')).toContainText('3 people');
  const field = page.getByLabel('Message Piers');
  await field.pressSequentially('Hello @');
  await expect(page.getByRole('option')).toContainText([ben.name, eve.name]);
  await inspect(page, 'mentions');
  await field.press('ArrowDown');
  await field.press('Enter');
  await expect(field).toHaveValue(`Hello @${eve.login} `);
  await field.press('Enter');
  await expect(page.locator('.msg:not(.soft) .mention')).toHaveText(`@${eve.login}`);
});

test('"Can edit" lets a colleague edit a contact and a link @long', async ({ page, admin }) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const [guest, Policies] = [unique('femi'), editableBy(ben)];
  const Attributes = { displayName: 'Femi Ade', profile: 'shared' };
  await ana.call('PUT', `/a/user/${guest}`, { Password: unique('a long password'), Attributes });
  await ana.call('PUT', `/a/user/${guest}`, { Policies });
  await signIn(page, ben, '/contacts');
  await page.getByRole('tab', { name: 'External' }).click();
  await page.getByRole('button', { name: 'Femi Ade' }).click();
  await press(page, 'Edit contact');
  await inspect(page, 'contact');
  await submit(page, 'Save contact', { Name: 'Femi Okoro' });
  await expect(page.getByRole('main')).toContainText('Femi Okoro');

  const folder = await folderWith(ana, { 'deck.txt': '' });
  const { Uuid } = await createLink(ana, `${folder}/deck.txt`, ['Download']);
  await ana.call('PUT', '/a/share/policies', { Uuid, Policies });
  await page.goto(`/f/${folder}`);
  await choose(page, 'deck.txt', 'Versions');
  await page.getByRole('tab', { name: 'Sharing' }).click();
  await page.getByRole('button', { name: `by ${ana.name}` }).click();
  for (const MaxDownloads of ['3', '9']) {
    await fill(page, { 'Max. downloads': MaxDownloads });
    await press(page, 'Save link');
    await expect(button(page, 'Done')).toBeVisible();
    expect(await ana.call('GET', `/a/share/link/${Uuid}`)).toMatchObject({ MaxDownloads });
  }
  await inspect(page, 'link');
});
