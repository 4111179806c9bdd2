import { button, choose, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { fill, goTo, pick, press, submit } from './support/steps';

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

test('the console drops no edited form and no draft without asking', async ({ page, admin }) => {
  await signIn(page, admin, '/admin/policies');
  await goTo(page, 'Settings');
  const [dialog, mark] = [page.getByRole('dialog'), page.getByText('Not saved yet')];
  const sharing = page.getByRole('form', { name: 'Sharing' });
  await sharing.getByLabel('Public links need a password').check();
  await press(page, 'Save sign-in settings');
  await expect(page.getByText('Sign-in: settings saved')).toBeVisible();
  await expect(sharing).toContainText('Not saved yet');
  await expect(mark).toHaveCount(1);
  await inspect(page, 'unsaved-form');
  await page.goBack();
  await expect(dialog).toContainText('“Sharing”');
  await submit(page, 'Cancel');
  await expect(page).toHaveURL('/admin/settings');
  await expect(sharing.getByLabel('Public links need a password')).toBeChecked();
  await goTo(page, 'Security policies');
  await submit(page, 'Discard changes');

  await press(page, 'New rule');
  await page.getByRole('checkbox', { name: 'Everyone' }).check();
  await submit(page, 'Try rule', { Name: 'Evenings' });
  await inspect(page, 'unsaved-draft');
  await press(page, 'New rule');
  await expect(dialog).toContainText('“Evenings”');
  await submit(page, 'Cancel');
  await goTo(page, 'Office editing');
  await submit(page, 'Discard changes');
  await expect(page.getByLabel('Address of the editor')).toBeVisible();
  await expect(mark).toBeHidden();
  await fill(page, { 'Address of the editor': 'https://office.example.org' });
  await expect(mark).toBeVisible();
});
