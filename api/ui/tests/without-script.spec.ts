// The pages that the server renders: signing in and public links.

import { gzipSync } from 'node:zlib';
import { folderWith } from './support/files';
import { checkAccessibility, expect, signIn, test, type Client } from './support/fixture';
import { fill, press } from './support/steps';
import { totp } from './support/totp';
import { onDisk } from './support/uploads';

async function createLink(admin: Client, settings: object = {}, password = '') {
  const folder = await folderWith(admin, { 'deck.txt': 'deck' });
  const link = await admin.call('PUT', '/a/share/link', {
    ShareLink: { RootNodes: [{ Path: folder }], Permissions: ['Preview', 'Download'], ...settings },
    PasswordEnabled: !!password,
    UpdatePassword: password,
  });
  return { folder, link };
}

test('the pages for signing in and for links keep their size budgets', async ({
  admin,
  request,
}) => {
  const size = async (path: string) =>
    gzipSync(await (await request.get(path, { failOnStatusCode: true })).body()).length;
  expect((await size('/login')) + (await size('/login/style.css'))).toBeLessThan(45_000);
  expect(await size((await createLink(admin)).link.LinkUrl)).toBeLessThan(25_000);
});

test('the pages for signing in and for links are accessible @long', async ({ page, admin }) => {
  const links = [
    await createLink(admin, { Permissions: ['Preview', 'Download', 'Upload'] }),
    await createLink(admin, {}, 'over the river'),
  ];
  for (const path of [
    '/login',
    '/login/forgot',
    '/public/unknown',
    ...links.map(({ link }) => link.LinkUrl),
  ]) {
    await page.goto(path);
    await checkAccessibility(page);
  }
});

test.describe('without script', () => {
  test.use({ javaScriptEnabled: false });

  test('a wrong code keeps the password step, and ten close it @long', async ({
    page,
    admin,
    context,
  }) => {
    const ana = await admin.createUser('Ana');
    const { Secret } = await ana.call('POST', '/a/skep/factors/new', {});
    await ana.call('POST', '/a/skep/factors', {
      Secret,
      Code: totp(Secret),
      Password: ana.password,
    });
    async function enter(Code: string) {
      await fill(page, { Code });
      await Promise.all([page.waitForEvent('load'), press(page, 'Continue')]);
    }
    await signIn(page, ana, '/login?next=/web');
    await enter(totp(Secret, 99));
    await expect(page.getByRole('alert')).toBeVisible();
    await enter(totp(Secret, 1));
    await expect(page).toHaveURL(/\/web/);

    await context.clearCookies();
    await signIn(page, ana, '/login');
    for (let attempt = 0; attempt <= 10; attempt++) await enter(totp(Secret, 99));
    await expect(page.getByRole('alert')).toHaveText(/Too many attempts. Try again in \d+ minutes/);
  });

  test('signing in without a quorum says so @long', async ({ page, admin, cluster }) => {
    await page.goto('/login');
    await cluster.kill(1);
    await cluster.kill(2);
    await fill(page, { Username: admin.login, Password: admin.password });
    await press(page, 'Sign in');
    await expect(page.getByRole('alert')).toContainText('You can’t sign in right now');
  });

  test('links keep to their password, downloads, expiry and rights @long', async ({
    page,
    admin,
    request,
  }) => {
    const { link } = await createLink(admin, { MaxDownloads: 1 }, 'over the river');
    await page.goto(link.LinkUrl);
    await fill(page, { Password: 'over the river' });
    await press(page, 'Open');
    const [saved] = await Promise.all([
      page.waitForEvent('download'),
      press(page, 'Download deck.txt'),
    ]);
    expect((await (await saved.createReadStream()).toArray()).join('')).toBe('deck');
    expect((await request.get(link.LinkUrl)).status()).toBe(404);

    const box = await createLink(admin, { Permissions: ['Upload'] });
    await page.goto(box.link.LinkUrl);
    await page.getByLabel('Choose files to upload').setInputFiles(onDisk('offer.txt', 'offer'));
    await press(page, 'Upload');
    await expect(page.getByRole('status')).toHaveText('1 file uploaded.');
    await expect(page.getByRole('main')).not.toContainText('deck');
    expect(String(await admin.get(`${box.folder}/offer.txt`))).toBe('offer');

    await admin.call('PUT', '/a/share/link', {
      ShareLink: { ...box.link, AccessEnd: Math.ceil(Date.now() / 1000) + 10 },
    });
    await expect.poll(async () => (await page.goto(box.link.LinkUrl))!.status()).toBe(404);
  });
});
