import { button, choose, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';

test('a crafted link cannot make the page call another route', async ({ page, admin }) => {
  const strays: string[] = [];
  page.on('request', (request) => request.url().includes('/dav/') && strays.push(request.url()));
  await signIn(
    page,
    admin,
    `/f/common-files/${encodeURIComponent('../../../../dav/common-files/x')}`,
  );
  await expect(page.getByRole('link', { name: 'Go to the parent folder' })).toBeVisible();
  expect(strays).toEqual([]);
});

test('a command spares an item that has taken the name of the chosen one @long', async ({
  page,
  admin,
}) => {
  const folder = await folderWith(admin, { file: '', 'folder/a': '' });
  await signIn(page, admin, `/f/${folder}`);
  const dialog = page.getByRole('dialog');
  for (const [name, Type] of [
    ['file', 'PUT_FILE'],
    ['folder', 'CREATE_FOLDER'],
  ]) {
    await choose(page, name, 'Rename');
    const Path = `${folder}/${name}`;
    await admin.call('POST', '/a/tree/batch', {
      Operations: [
        { Type: 'MOVE', Path, Target: `${Path} 2` },
        { Type, Path },
      ],
    });
    await dialog.getByRole('textbox').fill('renamed');
    await button(dialog, 'Rename').click();
    await expect(dialog.getByRole('alert')).toBeVisible();
    expect((await admin.send('GET', `/a/tree/stat/${folder}/renamed`)).status).toBe(404);
    await button(dialog, 'Cancel').click();
    await expect(page.getByTitle(`${name} 2`, { exact: true })).toBeVisible();
  }
});
