import { button, choose, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { fill, pick, press, submit } from './support/steps';

test('an unsaved password hides the address, and is not dropped silently', async ({
  page,
  admin,
  request,
}) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { 'In/deck.txt': 'deck' })}`);
  await choose(page, 'In', 'Public link…');
  const dialog = page.getByRole('dialog');
  const field = dialog.getByRole('textbox', { name: 'Public link' });
  await press(dialog, 'Create link');
  const address = await field.inputValue();
  await dialog.getByLabel('Ask for a password').check();
  await expect(field).toBeHidden();
  await expect(button(dialog, 'Copy')).toBeHidden();
  await press(dialog, 'Close');
  await expect(dialog.getByRole('alert')).toContainText('aren’t saved');
  await page.keyboard.press('Escape');
  await page.keyboard.press('Escape');
  await press(dialog, 'Save link');
  await expect(field).toHaveValue(address);
  expect((await request.get(`${address}/dav/deck.txt`)).status()).toBe(401);

  await fill(dialog, { 'Max. downloads': '3' });
  await press(dialog, 'Close');
  await submit(page, 'Discard changes');
});

test('a password that is typed during a save stays unsaved @long', async ({ page, admin }) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { deck: '' })}`);
  await choose(page, 'deck', 'Public link…');
  await page.getByLabel('Ask for a password').check();
  await page.route('**/a/share/link', async (route) => {
    await fill(page, { Password: 'over the river' });
    await route.continue();
  });
  await press(page, 'Create link');
  await expect(button(page, 'Save link')).toBeVisible();
});

test('a cell is not created without a person who was only typed @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const ben = await admin.createUser('Ben');
  await signIn(page, ana, `/f/${await folderWith(ana, { deck: '' })}`);
  await choose(page, 'deck', 'Share…');
  const picker = page.getByRole('dialog').locator('input[role=combobox]');
  await picker.fill(ben.login);
  await expect(page.getByRole('option', { name: ben.name })).toBeVisible();
  await press(page, 'Create cell');
  await expect(picker).toBeFocused();
  await pick(page, ben.name);
  await submit(page, 'Create cell');
  for (const person of [ana, ben])
    expect(await person.call('POST', '/a/share/resources', {})).toMatchObject({ Total: 1 });
});
