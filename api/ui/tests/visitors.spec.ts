// The page of a public link, and the names under which its visitors appear.

import { dirname } from 'node:path';
import { folderWith, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { createLink } from './support/shares';
import { dropFiles, onDisk } from './support/uploads';

test('visitors upload folders under their name', async ({ page, admin }) => {
  const folder = await folderWith(admin);
  await page.goto((await createLink(admin, folder, ['Upload'])).LinkUrl);
  await page.getByLabel('Your name').pressSequentially('Judy Vu');
  onDisk('Trip/Day 1/a.txt', 'a');
  await page.getByLabel('Choose a folder').setInputFiles(dirname(onDisk('Trip/b.txt', 'b')));
  await expect(page.getByText('2 files uploaded.')).toBeVisible();
  await dropFiles(page, [dirname(onDisk('Bills/c.txt', 'c'))]);
  await expect(page.getByText('1 file uploaded.')).toBeVisible();
  await inspect(page, 'drop-box');

  await signIn(page, admin, `/f/${folder}`);
  await expect(names(page)).toHaveText([/^Judy Vu \(/]);
  await expect(page.locator('.c-by')).toHaveText(`Visitor of the link ${folder.split('/')[1]}`);
  const own = `${folder}/${(await names(page).getAttribute('title'))!}`;
  expect(String(await admin.get(`${own}/Trip/Day 1/a.txt`))).toBe('a');
  expect(String(await admin.get(`${own}/Bills/c.txt`))).toBe('c');
  await page.goto('/activity');
  await expect(page.getByRole('main')).toContainText('Visitor of the link Folder');
});

test('photos are in order, have pictures, and lead to each other @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin, { 'IMG_10.jpg': 'damaged', 'about.txt': '' });
  const photo = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 6048, height: 8064 });
    Object.assign(canvas.getContext('2d')!, { fillStyle: 'teal' }).fillRect(0, 0, 6048, 5000);
    return canvas.toDataURL('image/jpeg').split(',')[1];
  });
  await admin.put(`${folder}/IMG_2.jpg`, Buffer.from(photo, 'base64'));
  const { LinkUrl } = await createLink(admin, folder, ['Download']);
  // An unoptimised binary can take longer than one request waits. This client asks again.
  expect((await admin.send('GET', `${LinkUrl}/thumbnail/IMG_2.jpg`)).status).toBe(200);
  await page.goto(LinkUrl);
  await expect(page.locator('a.item')).toHaveText(['about.txt', 'IMG_2.jpg', 'IMG_10.jpg']);
  await expect(page.getByAltText('IMG_2.jpg')).toHaveJSProperty('naturalHeight', 1024);
  await expect(page.getByAltText('IMG_10.jpg')).toHaveJSProperty('naturalHeight', 240);
  await page.getByAltText('IMG_2.jpg').click();
  await page.getByRole('link', { name: 'Next' }).click();
  await page.waitForURL(/10/);
  await page.keyboard.press('ArrowLeft');
  await expect(page.frameLocator('iframe').getByAltText('IMG_2.jpg')).toBeVisible();
  await inspect(page, 'photo');
});
