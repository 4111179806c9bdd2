// Names, headings and addresses that help people to find their way.
import type { Page } from '@playwright/test';
import { button, folderWith, names, row } from './support/files';
import { checkAccessibility, Client, expect, signIn, test, unique } from './support/fixture';
import { press } from './support/steps';

async function inspect(page: Page, name: string) {
  await page.screenshot({ path: test.info().outputPath(`${name}.png`) });
  await checkAccessibility(page);
}

test('changes name the people whom the reader may see @long', async ({ page, admin }) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const folder = await folderWith(ana, { 'by Ana': '' });
  await ben.put(`${folder}/by Ben`, '');
  // Only Ana may see her external contact.
  const [login, password] = [unique('femi'), unique('a long password')];
  const { Uuid } = await ana.call('PUT', `/a/user/${login}`, {
    Login: login,
    Password: password,
    Attributes: { displayName: 'Femi Ade', profile: 'shared' },
  });
  // This spares the contact choosing a new password.
  await admin.call('PUT', `/a/user/${login}`, { Attributes: { locks: '[]' } });
  const Actions = ['read', 'write'].map((Name) => ({ Name, Value: '1' }));
  const cell = await ana.call('PUT', '/a/share/cell', {
    Room: {
      Label: 'Piers',
      RootNodes: [{ Path: folder }],
      ACLs: { [Uuid]: { RoleId: Uuid, Actions } },
    },
  });
  await new Client(login, password).put(`${cell.Slug}/by Femi`, '');

  await signIn(page, ben, `/f/${folder}`);
  await expect(page.locator('.c-by')).toHaveText([ana.name, ben.name, login]);
  await page.context().clearCookies();
  await signIn(page, ana, '/cells');
  await expect(page.getByRole('main').getByRole('link')).toHaveText(['Piers']);
  await inspect(page, 'cells');
  await page.getByRole('main').getByRole('link').click();
  // A cell's history begins when it is created.
  await expect(page.locator('.c-by')).toHaveText(['', '', 'Femi Ade']);
  await expect(page.getByRole('log')).toContainText('Femi Ade changed 1 item');
  await inspect(page, 'names');
});

test('a link is turned off in its dialog @long', async ({ page, admin, request }) => {
  const folder = await folderWith(admin, { 'deck.txt': 'deck' });
  await signIn(page, admin, `/f/${folder}`);
  await row(page, 'deck.txt').click({ button: 'right' });
  await page.getByRole('menuitem', { name: /^Public link/ }).click();
  await expect(button(page, 'Create link')).toBeVisible();
  await expect(button(page, 'Turn off link')).toBeHidden();
  await press(page, 'Create link');
  const address = await page.getByRole('textbox', { name: 'Public link' }).inputValue();
  await inspect(page, 'link');

  const question = page.getByRole('dialog', { name: /^Turn off link/ });
  await press(page, 'Turn off link');
  await press(question, 'Cancel');
  await expect(button(page, 'Turn off link')).toBeFocused();
  expect((await request.get(address)).status()).toBe(200);
  await press(page, 'Turn off link');
  await press(question, 'Turn off link');
  await expect(page.getByRole('dialog')).toHaveText([]);
  await expect(page.getByRole('grid')).toBeFocused();
  expect((await request.get(address)).status()).toBe(404);
});

test('a grid that is sorted by date has groups @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'In/x': '', new: '' });
  const dated = (name: string, count: number, day: string) =>
    Array.from({ length: count }, (_, index) => ({
      Type: 'PUT_FILE',
      Path: `${folder}/${name} ${index + 1}`,
      MTime: Date.parse(day) / 1000 - index,
    }));
  await admin.call('POST', '/a/tree/batch', {
    Operations: [...dated('May', 7, '2024-05-10'), ...dated('April', 200, '2024-04-10')],
  });
  await page.setViewportSize({ width: 1280, height: 1100 });
  await signIn(page, admin, `/f/${folder}`);
  await press(page, 'Grid');
  const headings = page.getByRole('grid').locator('.group');
  await expect(page.locator('.tile').first()).toBeVisible();
  await expect(headings).toHaveText([]);
  await press(page, 'Changed');
  await expect(headings).toHaveText([
    'Folders · 1 item',
    'This week · 1 item',
    'May 2024 · 7 items',
    'April 2024 · 200 items',
  ]);
  await inspect(page, 'groups');

  // A line has five tiles.
  for (const [key, name] of [
    ['Home', 'In'],
    ['ArrowDown', 'new'],
    ['ArrowDown', 'May 1'],
    ['ArrowRight', 'May 2'],
    ['ArrowRight', 'May 3'],
    ['ArrowDown', 'May 7'],
    ['ArrowDown', 'April 2'],
    ['ArrowUp', 'May 7'],
    ['End', 'April 200'],
    ['ArrowDown', 'April 200'],
    ['Home', 'In'],
  ]) {
    await page.getByRole('grid').press(key);
    await expect(page.locator('[aria-selected=true] .file')).toHaveText([name]);
    await expect(row(page, name)).toBeInViewport({ ratio: 0.95 });
    expect(await page.getByRole('row').count()).toBeLessThan(120);
  }
  await expect(page.getByRole('grid')).toHaveJSProperty('scrollTop', 0);
});

test('/bin leads to a recycle bin @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await ana.put('personal-files/old', '');
  await ana.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'DELETE', Path: 'personal-files/old' }],
  });
  await signIn(page, ana, '/bin/personal-files');
  await expect(page).toHaveURL('/f/personal-files/recycle_bin');
  await expect(names(page)).toHaveText(['old']);

  await page.goto('/bin/nowhere');
  await expect(page.getByRole('main')).toContainText("You don't have access to this place");

  const folder = await folderWith(ana, { 'In/a': '', 'Out/b': '' });
  const { Slug } = await ana.call('PUT', '/a/share/cell', {
    Room: { Label: 'Piers', RootNodes: [{ Path: `${folder}/In` }, { Path: `${folder}/Out` }] },
  });
  await page.goto(`/bin/${Slug}`);
  await expect(page).toHaveURL('/bin');
  await page.goto(`/bin/${Slug}/In`);
  await expect(page).toHaveURL(`/f/${Slug}/In/recycle_bin`);
});
