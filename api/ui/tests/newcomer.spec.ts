import { randomBytes } from 'node:crypto';
import { dirname } from 'node:path';
import { choose, folderWith } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { goTo, pick, press, say, submit } from './support/steps';
import { onDisk, TWO_PARTS, uploadFirstPart, uploadFolder } from './support/uploads';

test('a newcomer uploads, shares, chats, travels back, and loses a node', async ({
  page,
  newPage,
  admin,
  cluster,
  request,
}) => {
  const [ben, folder] = [await admin.createUser('Ben'), await folderWith(admin)];
  await signIn(page, admin, `/f/${folder}`);
  await uploadFolder(page, dirname(onDisk('Bridge/plan.txt', 'three piers')));
  await expect(page.getByText('1 file uploaded')).toBeVisible();

  const cell = unique('Bridge team');
  await choose(page, 'Bridge', 'Share…');
  await pick(page, ben.name);
  await submit(page, 'Create cell', { Name: cell });
  await say(page, 'Have a look');
  const bens = await newPage(1);
  await signIn(bens, ben);
  await goTo(bens, cell);
  await expect(bens.getByRole('log')).toContainText('Have a look');
  await bens.close();

  await page.goBack();
  await choose(page, 'Bridge', 'Public link…');
  await press(page, 'Create link');
  const address = await page.getByRole('textbox', { name: 'Public link' }).inputValue();
  await submit(page, 'Done');
  expect(await (await request.get(`${address}/download/plan.txt`)).text()).toBe('three piers');

  await press(page, 'Previous change');
  await expect(page.getByText('This folder was empty')).toBeVisible();
  await page.getByRole('link', { name: 'Back to now' }).click();
  await press(page, 'Time travel');
  await press(page, 'An hour ago');
  await submit(page, 'Show folder');
  await expect(page.getByText("This folder wasn't here at that time")).toBeVisible();
  await page.getByRole('link', { name: 'Back to now' }).click();

  const bytes = randomBytes(TWO_PARTS);
  const { sent, held } = await uploadFirstPart(page, onDisk('survey', bytes));
  await goTo(page, 'Administration');
  await expect(page.getByRole('article', { name: 'Node n1, online' })).toBeVisible();
  await cluster.kill(0);
  await held.abort();
  await expect(page.getByRole('article', { name: 'Node n1, offline' })).toHaveClass(/is-dead/);
  await expect(page.getByText('2 files uploaded')).toBeVisible();
  expect(sent).not.toContain('0');
  expect(bytes.equals(await admin.get(`${folder}/survey`))).toBe(true);
});
