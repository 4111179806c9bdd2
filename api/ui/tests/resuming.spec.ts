import { folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { createLink } from './support/shares';
import { press, submit } from './support/steps';

test('the owner resumes a link whose file was replaced', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const Path = `${await folderWith(ana, { deck: 'old' })}/deck`;
  const link = await createLink(ana, Path, ['Download']);
  await ana.call('POST', '/a/tree/delete', { Nodes: [{ Path }] });
  await ana.put(Path, 'new');
  await signIn(page, ana, '/links');
  await press(page, 'Resume deck');
  await expect(page.getByRole('dialog')).toContainText(Path);
  await submit(page, 'Resume');
  await expect(page.getByRole('button', { name: 'Resume deck' })).toBeHidden();
  const address = new URL(`${link.LinkUrl}/download`, page.url());
  expect(await (await fetch(address)).text()).toBe('new');
});
