// Restores follow renamed folders, do what their dialog has said, and outlast the page.
import { button, choose, folderWith, names, row } from './support/files';
import { expect, signIn, test, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { press, submit } from './support/steps';

const apply = (client: Client, ...Operations: object[]) =>
  client.call('POST', '/a/tree/batch', { Operations });
const move = (Path: string, Target: string) => ({ Type: 'MOVE', Path, Target });
const remove = (Path: string) => ({ Type: 'DELETE', Path });

test('time travel and a restore follow a renamed folder @long', async ({ page, admin }) => {
  const top = await folderWith(admin, { 'Thesis/ch1.txt': 'good' });
  await admin.put(`${top}/Thesis/ch1.txt`, 'spoilt');
  await apply(admin, move(`${top}/Thesis`, `${top}/Final`));
  await signIn(page, admin, `/f/${top}/Final`);
  await press(page, 'Previous change');
  await expect(page).toHaveURL(/Thesis\?at=/);
  await expect(row(page, 'ch1.txt')).toContainText('Unchanged');
  await press(page, 'Previous change');
  await expect(row(page, 'ch1.txt')).toContainText('1 change since');
  await page.goto(page.url().replace('Thesis', 'Final'));
  await expect(page).toHaveURL(/Thesis\?at=/);

  await choose(page, 'ch1.txt', 'Restore…');
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByLabel(/In today's place: .*Final › ch1.txt/)).toBeChecked();
  await expect(dialog.getByRole('row')).toHaveText([/old content as a new version\s*1/]);
  await inspect(page, 'in-place');
  await dialog.getByLabel('In the original place').check();
  await expect(dialog).toContainText(/old name or place back\s*1/);
  await dialog.getByLabel("In today's place").check();
  await submit(page, 'Restore');
  await expect(page.getByText(/ch1.txt restored to .*Final/)).toBeVisible();
  expect(String(await admin.get(`${top}/Final/ch1.txt`))).toBe('good');
  await page.getByRole('link', { name: 'Back to now' }).click();
  await expect(page).toHaveURL(/Final$/);
  await page.goto(`/f/${top}`);
  await expect(names(page)).toHaveText(['Final']);
});

test('a restore stops if its summary is out of date @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { plan: 'then' });
  await admin.put(`${folder}/plan`, 'now');
  await signIn(page, admin, `/f/${folder}`);
  await press(page, 'Previous change');
  await expect(page.getByText('1 changed')).toBeVisible();
  await press(page, 'Restore folder…');
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('row')).toHaveCount(1);
  await admin.put(`${folder}/new`, 'precious');
  await press(dialog, 'Restore');
  await expect(dialog.getByRole('alert')).toContainText('Something has changed meanwhile');
  await expect(dialog).toContainText(/because they are newer\s*1/);
  await inspect(page, 'summary');
  expect(String(await admin.get(`${folder}/new`))).toBe('precious');
  await submit(page, 'Restore');
  expect(String(await admin.get(`${folder}/plan`))).toBe('then');
});

test('the copy of a deleted folder leaves its former members @long', async ({ page, admin }) => {
  const top = await folderWith(admin, { 'Old/kept': 'text' });
  await apply(admin, move(`${top}/Old/kept`, `${top}/kept`), remove(`${top}/Old`));
  await signIn(page, admin, `/f/${top}`);
  await press(page, 'Previous change');
  await choose(page, 'Old', 'Restore…');
  await page.getByLabel('As a copy').check();
  await submit(page, 'Restore');
  for (const path of ['kept', 'Old (2)/kept'])
    expect(String(await admin.get(`${top}/${path}`))).toBe('text');
});

test('a deleted item returns to its folder, under its own name @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const at = (path: string) => `personal-files/${path}`;
  for (const folder of ['Old', 'Drafts', 'Web']) await ana.mkdir(at(folder));
  for (const file of ['Old/b', 'Drafts/c', 'b']) {
    await ana.put(at(file), file);
    await apply(ana, remove(at(file)));
  }
  await ana.call('PUT', '/a/share/link', {
    ShareLink: { RootNodes: [{ Path: at('Web') }], Permissions: ['Download'] },
  });
  await apply(ana, move(at('Old'), at('New')), move(at('Drafts'), at('Web/Drafts')));
  await signIn(page, ana, `/f/${at('recycle_bin')}`);
  await choose(page, 'b', 'Restore');
  await expect(page.getByText(/b restored to .*New/)).toBeVisible();
  expect(String(await ana.get(at('New/b')))).toBe('Old/b');

  await choose(page, 'c', 'Restore');
  await submit(page, 'Cancel');
  await expect(names(page)).toHaveText(['b (2)', 'c']);
  await choose(page, 'c', 'Restore');
  await submit(page, 'Restore and share');
  await expect(names(page)).toHaveText(['b (2)']);
  expect(String(await ana.get(at('Web/Drafts/c')))).toBe('Drafts/c');

  await choose(page, 'b (2)', 'Restore to…');
  await submit(page, 'Move here');
  expect(String(await ana.get(at('b')))).toBe('b');
});

test('the undo of a large deletion outlasts the page @long', async ({ page, admin }) => {
  test.slow();
  const files = Object.fromEntries(Array.from({ length: 600 }, (_, index) => [`f${index}`, '']));
  const folder = await folderWith(admin, files);
  await signIn(page, admin, `/f/${folder}`);
  await names(page).first().click({ button: 'right' });
  await page.keyboard.press('Escape');
  await press(page, 'Select all');
  await press(page, 'Delete');
  await expect(page.getByText('600 items moved to the recycle bin')).toBeVisible();
  const queued = page.waitForResponse(/restore-recycled/);
  await button(page, 'Undo').click();
  await queued;
  await page.goto('about:blank');
  const count = async () => {
    const body = { NodePaths: [`${folder}/*`] };
    const found = (await admin.call('POST', '/a/tree/stats', body)) as { Nodes?: object[] };
    return found.Nodes?.length;
  };
  await expect.poll(count, { timeout: 80_000 }).toBe(600);
});

test('an undo that fails after the page was left is reported @long', async ({ page, admin }) => {
  const files = Object.fromEntries(Array.from({ length: 25 }, (_, index) => [`f${index}`, '']));
  const folder = await folderWith(admin, files);
  await signIn(page, admin, `/f/${folder}`);
  await names(page).first().click({ button: 'right' });
  await page.keyboard.press('Escape');
  await press(page, 'Select all');
  await press(page, 'Delete');
  await expect(page.getByText('25 items moved to the recycle bin')).toBeVisible();
  await admin.put(`${folder}/f7`, 'newer');
  // The page must not learn of the job's end before it is left.
  await page.route('**/a/jobs/user', () => {});
  const polled = page.waitForRequest('**/a/jobs/user');
  await button(page, 'Undo').click();
  await polled;
  await page.goto('about:blank');
  await page.unrouteAll();
  await page.goto('/recent');
  const dialog = page.getByRole('dialog', { name: 'still in the recycle bin' });
  await expect(dialog).toContainText('1 of 25 items were not restored');
});
