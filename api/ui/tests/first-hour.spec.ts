// From an empty cluster to colleagues and a client who have chosen their own passwords.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Page } from '@playwright/test';
import { binary } from './support/cluster';
import { button, choose, folderWith, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { startMailbox } from './support/mailbox';
import { useOwnCluster } from './support/own-cluster';
import { chooseAction, fill, goTo, press, submit } from './support/steps';
import { totp } from './support/totp';
import { onDisk, upload } from './support/uploads';

useOwnCluster(1);
test.describe.configure({ mode: 'serial' });

let mailbox: Awaited<ReturnType<typeof startMailbox>>;
test.beforeAll(async () => {
  mailbox = await startMailbox();
});
test.afterAll(() => {
  mailbox.stop();
});

const mailsTo = (address: string) =>
  mailbox.mails.filter((mail) => mail.includes(`To: ${address}`));

async function accept(page: Page, address: string) {
  await expect.poll(() => mailsTo(address)).not.toEqual([]);
  await page.goto(/http\S+reset-password\S+/.exec(mailsTo(address)[0])![0]);
  await fill(page, { 'New password': 'a bridge too far' });
  await press(page, 'Set password');
  await expect(page.getByRole('status')).toContainText('Your password is set');
  await fill(page, { Password: 'a bridge too far' });
  await press(page, 'Sign in');
}

async function chooseImport(page: Page, ...rows: string[]) {
  await press(page, 'Import');
  const file = onDisk('people.csv', ['Username,Name,Email', ...rows].join('\n'));
  await page.getByLabel('CSV file').setInputFiles(file);
}

test('a first administrator gets to a colleague’s first upload @long', async ({
  page,
  newPage,
  admin,
}) => {
  const list = page.getByRole('region', { name: 'Left to do' });
  const dialog = page.getByRole('dialog');
  async function begin(step: string) {
    await goTo(page, 'Overview');
    await list.getByRole('link', { name: step }).click();
  }
  await signIn(page, admin);
  await goTo(page, 'Administration');
  await expect(list.getByRole('link')).toHaveCount(5);
  await inspect(page, 'left-to-do');

  await begin('Name your organisation');
  await expect(page.getByLabel('Name of the organisation')).toBeFocused();
  await fill(page, { 'Name of the organisation': 'Hive & Sons' });
  await press(page, 'Save organisation settings');
  await expect(page.getByText('Settings saved')).toBeVisible();

  await begin('Invite your colleagues');
  await chooseImport(page, 'early,Eva Early,eva@example.org');
  await expect(dialog).toContainText('Email is off');
  await inspect(page, 'import-without-mail');
  await submit(page, 'Import people');
  await chooseAction(page, 'Eva Early', 'Send an invitation…');
  await expect(dialog).toContainText('Email is off');
  await expect(button(dialog, 'Send invitation')).toBeDisabled();
  await press(dialog, 'Cancel');

  await begin('Set up email');
  await expect(page.getByLabel('SMTP server')).toBeFocused();
  await expect(page.getByLabel('SMTP server')).toBeInViewport();
  await fill(page, {
    'SMTP server': '127.0.0.1',
    Port: `${mailbox.port}`,
    Sender: 'skep@example.org',
  });
  await page.getByLabel('Encryption').selectOption('None');
  const saved = page.waitForResponse((answer) => answer.request().method() === 'PUT');
  await press(page, 'Save email settings');
  expect((await saved).ok()).toBe(true);

  await begin('Set up email');
  await expect(page.getByText('Your account has no email address')).toBeVisible();
  await inspect(page, 'own-address');
  await press(page, 'Add address');
  await submit(page, 'Save profile', {
    Email: 'admin@example.org',
    'Current password': admin.password,
  });
  await expect(page.getByText('Your account has no email address')).toBeHidden();

  await begin('Invite your colleagues');
  await chooseImport(
    page,
    'Ana,Ana Keller,ana@example.org',
    'ben,Ben Roth,ben@example.org',
    'cem,Cem Ay,',
    'dan,Dan Oz,dan@example.org',
  );
  await expect(dialog).toContainText('Next, you can invite');
  await press(dialog, 'Import people');
  await expect(dialog.getByRole('listitem')).toContainText([
    'Ana',
    'Ben',
    'Dan',
    'No email address',
  ]);
  await admin.call('PUT', '/a/user/ben', { Attributes: { locks: '["logout"]' } });
  await press(dialog, 'Send invitations');
  await expect(dialog).toContainText('2 invitations are on the way');
  await expect(dialog.getByRole('listitem')).toContainText([/Ben.*disabled/s, 'Cem']);
  await inspect(page, 'invitations');
  await press(dialog, 'Cancel');

  const ana = await newPage();
  await accept(ana, 'ana@example.org');
  await upload(ana, onDisk('hello.txt', 'my first file'));
  await expect(names(ana)).toHaveText(['hello.txt']);

  await begin('Turn on two-step sign-in');
  await expect(page.getByRole('button', { name: 'Add authenticator app' })).toBeVisible();
  await page.goBack();
  await expect(list.getByRole('link')).toHaveText(['Turn on two-step sign-in', 'Make a backup']);
  await begin('Make a backup');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Backups');
});

test('new and waiting people are invited @long', async ({ page, newPage, admin }) => {
  const dialog = page.getByRole('dialog');
  await signIn(page, admin, '/admin/people');
  await press(page, 'Invite');
  await expect(dialog.getByRole('listitem')).toContainText(['Dan Oz', 'Eva Early', 'Cem Ay']);
  await dialog.getByLabel('Dan Oz').uncheck();
  await submit(page, 'Send invitation');
  await expect.poll(() => mailsTo('eva@example.org')).toHaveLength(1);

  await press(page, 'New person');
  await fill(dialog, { Name: 'Ana Keller', Username: 'ana2', Email: 'ana2@example.org' });
  await expect(dialog.getByLabel('Send an invitation')).toBeChecked();
  await expect(dialog.getByLabel('Password', { exact: true })).toBeHidden();
  await inspect(page, 'new-person');
  await submit(page, 'Create account');
  const namesake = await newPage();
  await accept(namesake, 'ana2@example.org');
  await expect(button(namesake, 'Upload')).toBeVisible();
  expect(mailsTo('dan@example.org')).toHaveLength(1);
});

test('an unknown address in “Share…” becomes an external member @long', async ({
  page,
  newPage,
  admin,
}) => {
  const owner = await admin.createUser('Olga');
  const folder = await folderWith(owner, { 'Bridge/plan.txt': 'three piers' });
  await signIn(page, owner, `/f/${folder}`);
  await choose(page, 'Bridge', 'Share…');
  const picker = page.locator('dialog input[role=combobox]');
  await picker.fill('"Kim, Lee" <Lee@client.example>; ana@example.org');
  await expect(
    page.getByText('Nobody in Contacts has the address Lee@client.example'),
  ).toBeVisible();
  await inspect(page, 'unknown-address');
  await press(page, 'Invite as external contact');
  const contact = page.getByRole('dialog', { name: 'New external contact' });
  await expect(contact.getByLabel('Name', { exact: true })).toHaveValue('Kim, Lee');
  await expect(contact).toContainText('They get an invitation');
  await inspect(page, 'external-contact');
  await press(contact, 'Create contact');
  await expect(picker).toHaveValue('ana@example.org');
  await page.getByRole('option', { name: 'Ana Keller' }).click();
  await expect(page.locator('dialog .people .detail')).toHaveText(['lee.client', 'ana']);
  await inspect(page, 'members');
  await submit(page, 'Create cell');

  const client = await newPage();
  await accept(client, 'Lee@client.example');
  await expect(names(client)).toHaveText(['plan.txt']);
});

test('the list ends with a second factor and a backup @long', async ({ page, admin, cluster }) => {
  await signIn(page, admin, '/me/security');
  await press(page, 'Add authenticator app');
  const key = await page
    .getByRole('group', { name: 'Key', exact: true })
    .locator('code')
    .innerText();
  await fill(page, { 'Current password': admin.password, 'Code from the app': totp(key) });
  await press(page, 'Turn on');
  await submit(page, 'I have saved them');
  await goTo(page, 'Administration');
  const list = page.getByRole('region', { name: 'Left to do' });
  await expect(list.getByRole('link')).toHaveText(['Make a backup']);

  const target = test.info().outputPath('target');
  await promisify(execFile)(binary(), [
    'backup',
    'run',
    target,
    '--config',
    cluster.nodes[0].config,
  ]);
  await expect(page.getByRole('link', { name: /The last good backup is .* old/ })).toBeVisible();
  await expect(list).toBeHidden();
  await inspect(page, 'nothing-left');
});
