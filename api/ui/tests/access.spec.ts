import { button, choose, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell, createLink } from './support/shares';
import { goTo, press, submit } from './support/steps';

const COLLEAGUES = 'All colleagues can edit in Common Files.';
const PUBLIC = 'A public link gives access.';

test('people land in their own files, and learn who gets the common ones @long', async ({
  page,
  admin,
}) => {
  await signIn(page, await admin.createUser('Ana'));
  await expect(page).toHaveURL('/f/personal-files');
  await goTo(page, 'Common Files');
  await press(page, 'Who has access');
  await expect(page.getByRole('dialog').getByText(COLLEAGUES, { exact: true })).toBeVisible();
  await expect(page.locator('.audience')).toHaveText(COLLEAGUES);
});

test('a link above a cell is listed to its owner, but not to a member', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const ben = await admin.createUser('Ben');
  const folder = await folderWith(ana, { 'In/deck.txt': '' });
  await createLink(ana, folder, ['Download']);
  const cell = await createCell(ana, [`${folder}/In`], ben);
  await signIn(page, ana, `/f/${cell.Slug}`);
  await expect(page.locator('.audience')).toContainText(`${PUBLIC} ${COLLEAGUES}`);
  await choose(page, 'deck.txt', 'Versions');
  await page.getByRole('tab', { name: 'Sharing' }).click();
  await expect(page.getByText('Through a folder above')).toHaveCount(2);

  const { Node } = (await ana.call('GET', `/a/tree/stat/${folder}/In/deck.txt`)) as {
    Node: { Uuid: string };
  };
  const NodeUuid = Node.Uuid;
  expect(await ana.call('POST', '/a/share/resources', { NodeUuid })).toMatchObject({ Total: 0 });
  expect(await ben.call('POST', '/a/share/resources', { NodeUuid, WithAbove: true })).toMatchObject(
    { Total: 1, Resources: [{ Cells: [{ Uuid: cell.Uuid }] }] },
  );
});

test('the commands that share show the existing access first @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const folder = await folderWith(ana, { deck: '' });
  await createLink(ana, `${folder}/deck`, ['Download']);
  await signIn(page, ana, `/f/${folder}`);
  const dialog = page.getByRole('dialog');
  await choose(page, 'deck', 'Share…');
  await expect(dialog).toContainText(`${PUBLIC} ${COLLEAGUES}`);
  await expect(dialog).toContainText('1 person has access to 1 item through this cell');
  await inspect(page, 'existing-access');
  await submit(page, 'Close');

  await choose(page, 'deck', 'Public link…');
  await press(dialog, 'Open deck');
  await expect(button(dialog, 'Create link')).toBeHidden();
  await dialog.getByLabel('Ask for a password').check();
  await press(dialog, 'Save link');
  await submit(page, 'Done');
  expect(await ana.call('POST', '/a/share/resources', {})).toMatchObject({
    Resources: [{ Link: { PasswordRequired: true } }],
  });
});

test('a failed check of the shares is admitted @long', async ({ page, admin }) => {
  await page.route('**/a/share/resources', (route) => route.fulfill({ status: 403, json: {} }));
  await signIn(page, admin, '/f/common-files');
  await expect(page.locator('.audience')).toHaveText(
    `${COLLEAGUES} Not all shares could be checked.`,
  );
});

test('a colleague’s home is not called one’s own', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const ben = await admin.createUser('Ben');
  await ana.mkdir('personal-files/Plans');
  const cell = await createCell(ana, ['personal-files/Plans'], ben);
  await signIn(page, ben, `/f/${cell.Slug}`);
  await expect(page.locator('.audience')).toHaveText('The members of a cell have access.');
});
