import { names } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { withExif } from './support/photo';
import { goTo, pick, press, say, submit } from './support/steps';
import { onDisk, upload } from './support/uploads';

test('a chat shows who is online, what is unread, files and changes @long', async ({
  page,
  newPage,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  await signIn(page, ana, '/links');
  await press(page, 'New cell');
  await pick(page, ben.name);
  await submit(page, 'Create cell', { Name: 'Piers' });
  await say(page, 'Before you came');

  const bens = await newPage(1);
  await signIn(bens, ben, '/links');
  const badge = bens.locator('.side').getByRole('link', { name: 'Piers' }).getByRole('img');
  await expect(badge).toHaveAccessibleName('1 unread message');
  const cell = new URL(page.url()).pathname.replace('/f/', '');
  await ana.put(`${cell}/pier.jpg`, 'an older file');
  const photo = withExif(await page.screenshot({ type: 'jpeg' }));
  await upload(page, onDisk('pier.jpg', photo), 'Attach files');
  await expect(badge).toHaveAccessibleName('2 unread messages');
  await expect(names(page)).toHaveText(['pier (2).jpg', 'pier.jpg']);
  await expect(page.locator('.online')).toHaveText(`Online: ${ben.name}`);
  await expect(page.getByRole('log')).toContainText(`${ana.name} changed 1 item`);
  await checkAccessibility(page);

  await goTo(bens, 'Piers');
  await expect(badge).toHaveAccessibleName('2 people');
  await expect(bens.getByRole('button', { name: 'Attach files' })).toBeHidden();
  await bens.getByRole('log').getByRole('link', { name: 'pier (2).jpg' }).click();
  await bens.getByRole('grid').press('Space');
  await expect(bens.getByRole('list', { name: 'Camera' }).getByRole('listitem')).toHaveText([
    /4 May 2024.*09:01/,
    'Hive One',
    '1/250 s',
    'ISO 400',
  ]);

  await say(page, 'One more');
  await expect(bens.locator('.chat')).toContainText('One more');
  await bens.goto('/links');
  await say(page, 'After you left');
  await expect(badge).toHaveAccessibleName('1 unread message');
  await bens.close();
  await expect(page.locator('.online')).toHaveText('');
});
