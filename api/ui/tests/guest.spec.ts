// The way of an external person, who has only a phone and a mail.
import { readFileSync } from 'node:fs';
import { choose, folderWith, names } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { startMailbox } from './support/mailbox';
import { fill, pick, press, submit } from './support/steps';

let mailbox: Awaited<ReturnType<typeof startMailbox>>;

test.beforeEach(async ({ admin, baseURL }) => {
  mailbox = await startMailbox();
  const server = { Host: '127.0.0.1', Port: mailbox.port, Security: 'none' };
  await admin.call('PUT', '/a/skep/mail', {
    ...server,
    From: 'skep@example.org',
    SiteUrl: baseURL,
  });
});

test.afterEach(async ({ admin }) => {
  await admin.call('PUT', '/a/skep/mail', {});
  mailbox.stop();
});

test('a guest gets from the invitation to the first download', async ({ page, newPage, admin }) => {
  const ana = await admin.createUser('Ana');
  const folder = await folderWith(ana, { 'Bridge/plan.txt': 'three piers' });
  const login = unique('gus');
  const name = unique('Gus');
  await signIn(page, ana, '/contacts');
  await press(page, 'New external contact');
  await fill(page.getByRole('dialog'), { Name: name, Username: login, Email: 'gus@example.org' });
  await expect(page.getByText('They get an invitation')).toBeVisible();
  await submit(page, 'Create contact');
  await expect.poll(() => mailbox.mails.join()).toContain(`${ana.name}`);
  const invitation = /http\S+reset-password\S+/.exec(mailbox.mails.join('\n'))![0];

  const guest = await newPage();
  await guest.setViewportSize({ width: 390, height: 800 });
  await guest.goto(invitation);
  await fill(guest, { 'New password': 'a bridge too far' });
  await inspect(guest, 'invitation');
  await press(guest, 'Set password');
  await expect(guest.getByRole('status')).toContainText('Your password is set');
  await expect(guest.getByLabel('Username')).toHaveValue(login);
  await inspect(guest, 'password-set');
  await fill(guest, { Password: 'a bridge too far' });
  await press(guest, 'Sign in');
  await expect(guest.getByText('Nothing is shared with you yet')).toBeVisible();
  await inspect(guest, 'nothing-yet');

  await page.goto(`/f/${folder}`);
  await choose(page, 'Bridge', 'Share…');
  await pick(page, name);
  await submit(page, 'Create cell');
  await expect(names(guest)).toHaveText(['plan.txt']);
  await expect(guest.locator('.side h2')).toHaveText(['Cells']);
  await expect(guest.locator('[aria-label="New cell"]')).toHaveCount(0);
  await inspect(guest, 'first-cell');
  await names(guest).click();
  await expect(guest.getByText('three piers')).toBeVisible();
  const saved = guest.waitForEvent('download');
  await press(guest.getByRole('dialog'), 'Download');
  expect(readFileSync(await (await saved).path(), 'utf8')).toBe('three piers');

  await guest.goto(invitation);
  await expect(guest.getByRole('alert')).toContainText('already used');
  await expect(guest.getByLabel('Username')).toBeEditable();
  await inspect(guest, 'used-invitation');
});
