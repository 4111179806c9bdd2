import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { startMailbox } from './support/mailbox';
import { useOwnCluster } from './support/own-cluster';
import { chooseAction, press, submit } from './support/steps';

useOwnCluster(1);

test('the page shows who is invited, and a corrected address is invited again @long', async ({
  page,
  newPage,
  admin,
  cluster,
}) => {
  const mailbox = await startMailbox();
  const mailsTo = (address: string) =>
    expect.poll(() => mailbox.mails.filter((mail) => mail.includes(`To: ${address}`)).length);
  try {
    await admin.call('PUT', '/a/skep/mail', {
      Host: '127.0.0.1',
      Port: mailbox.port,
      Security: 'none',
      From: 'skep@example.org',
      SiteUrl: cluster.nodes[0].api,
    });
    for (const login of ['ben', 'cleo'])
      await admin.call('PUT', `/a/user/${login}`, {
        Attributes: { email: `${login}@example.org` },
      });
    await admin.call('POST', '/a/skep/user/ben/invite', {});
    await signIn(page, admin, '/admin/people');
    await expect(page.getByRole('row', { name: 'ben' })).toContainText('Invited on');
    await expect(page.getByRole('row', { name: 'cleo' })).toContainText('Never');
    await inspect(page, 'people');
    await press(page, 'Invite');
    await expect(page.getByRole('checkbox', { name: 'cleo' })).toBeChecked();
    await expect(page.getByRole('checkbox', { name: 'ben' })).not.toBeChecked();
    await inspect(page, 'invite');
    await page.keyboard.press('Escape');
    await expect(page.getByRole('dialog')).toHaveText([]);
    await chooseAction(page, 'ben', 'Edit');
    await submit(page, 'Save account', { Email: 'roth@example.org' });
    await expect(page.getByText('A new invitation is on the way to roth@')).toBeVisible();
    await mailsTo('roth@example.org').toBe(1);

    const ana = await admin.createUser('Ana');
    await ana.call('PUT', '/a/user/guest', { Attributes: { email: 'typo@example.org' } });
    const other = await newPage(0);
    await signIn(other, ana, '/contacts');
    await other.getByRole('tab', { name: 'External' }).click();
    await other.getByText('guest', { exact: true }).first().click();
    await press(other, 'Invite');
    await submit(other, 'Invite');
    await expect(other.getByText('Invited on')).toBeVisible();
    await inspect(other, 'contact');
    await press(other, 'Edit contact');
    await submit(other, 'Save contact', { Email: 'guest@example.org' });
    await expect(other.getByText('A new invitation is on the way to guest@')).toBeVisible();
    await mailsTo('guest@example.org').toBe(1);
  } finally {
    mailbox.stop();
  }
});
