// Webhooks in the console, with a receiver in the test's process.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, press, submit } from './support/steps';

test('a webhook is created, tested, shown to fail, and deleted', async ({ page, admin }) => {
  let status = 204;
  const receiver = createServer((_, response) => response.writeHead(status).end());
  await once(receiver.listen(0, '127.0.0.1').unref(), 'listening');
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/hook`;
  const folder = await folderWith(admin, { 'a.txt': 'a' });

  await signIn(page, admin, '/admin/webhooks');
  await press(page, 'New webhook');
  const dialog = page.getByRole('dialog');
  await fill(dialog, { 'Receiver’s address': url });
  await dialog.getByPlaceholder('workspace/folder').fill(folder);
  await inspect(page, 'new-webhook');
  await press(dialog, 'Create webhook');
  await expect(dialog.getByRole('group', { name: 'Secret' })).toContainText('whsec_');
  await submit(page, 'Done');
  await chooseAction(page, url, 'Test the connection');
  await expect(page.getByText('The receiver accepted the test message.')).toBeVisible();

  status = 500;
  await admin.call('POST', '/a/tree/create', {
    Nodes: [{ Path: `${folder}/new`, Type: 'COLLECTION' }],
  });
  await expect(page.getByRole('row', { name: url })).toContainText('answered with the status 500');
  await inspect(page, 'webhooks');
  await chooseAction(page, url, 'Delete webhook');
  await submit(page, 'Delete webhook');
  await expect(page.getByText('There are no webhooks yet.')).toBeVisible();
  receiver.close();
});
