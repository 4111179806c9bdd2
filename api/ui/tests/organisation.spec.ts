// The organisation's links, colour and languages, as outsiders meet them.
import { readFileSync } from 'node:fs';
import { folderWith } from './support/files';
import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { startMailbox } from './support/mailbox';
import { createLink } from './support/shares';
import { fill, press, submit } from './support/steps';

const PATH = '/a/skep/organisation';
const IMPRINT = { Label: '<i>Mentions</i> légales', Url: 'https://example.org/legal' };

test.afterEach(async ({ admin }) => {
  await admin.call('PUT', PATH, { Links: [], Accent: '', Language: '' });
  await admin.call('PUT', '/a/skep/mail', {});
});

test.describe(() => {
  test.use({ locale: 'fr-FR', timezoneId: 'Europe/Paris' });

  test('a French guest gets from the invitation to a download', async ({
    page,
    admin,
    baseURL,
  }) => {
    const mailbox = await startMailbox();
    page.on('close', mailbox.stop);
    const server = { Host: '127.0.0.1', Port: mailbox.port, Security: 'none' };
    await admin.call('PUT', '/a/skep/mail', { ...server, From: 'a@example.org', SiteUrl: baseURL });
    await admin.call('PUT', PATH, { Links: [IMPRINT], Accent: '#1a3d8f' });
    const mail = async (index: number) => {
      await expect.poll(() => mailbox.mails.length).toBeGreaterThan(index);
      const text = Buffer.from(mailbox.mails[index], 'latin1').toString();
      expect(text).toContain(`${IMPRINT.Label}: ${IMPRINT.Url}`);
      return { text, link: /http:\/\/\S+/.exec(text)![0] };
    };
    const signInFrench = async (who: { login: string; password: string }, path: string) => {
      await page.goto(path);
      await fill(page, { 'Nom d’utilisateur': who.login, 'Mot de passe': who.password });
      await press(page, 'Se connecter');
    };
    const imprint = page.getByRole('link', { name: IMPRINT.Label });

    const ana = await admin.createUser('Ana');
    const login = unique('guy');
    await signInFrench(ana, '/contacts');
    await press(page, 'New external contact');
    await page.getByLabel('Language of emails').selectOption('Français');
    await submit(page, 'Create contact', { Name: 'Guy', Username: login, Email: 'g@example.org' });
    await page.context().clearCookies();

    const invitation = await mail(0);
    expect(invitation.text).toContain('a créé un compte pour vous');
    await page.goto(invitation.link);
    await expect(imprint).toHaveAttribute('href', IMPRINT.Url);
    await fill(page, { 'Nouveau mot de passe': 'un pont trop loin' });
    await inspect(page, 'invitation');
    await press(page, 'Définir le mot de passe');
    await expect(page.getByRole('status')).toContainText('Votre mot de passe est défini');
    await signInFrench({ login, password: 'un pont trop loin' }, '/me/profile');
    await expect(page.getByLabel('Language')).toHaveValue('fr');

    const folder = await folderWith(ana, { 'plan.csv': 'pile;3\n'.repeat(200) });
    const ShareLink = { RootNodes: [{ Path: folder }], Permissions: ['Preview', 'Download'] };
    const secured = { ShareLink, PasswordEnabled: true, CreatePassword: 'sésame ouvre-toi' };
    const { Uuid } = (await ana.call('PUT', '/a/share/link', secured)) as { Uuid: string };
    const announcement = { TemplateId: 'PublicFolder', TemplateData: { ShareUuid: Uuid } };
    await ana.call('POST', '/a/mailer/send', { ...announcement, To: [{ Uuid: login }] });
    const shared = await mail(1);
    expect(shared.text).toContain('a partagé');
    await page.goto(shared.link);
    await fill(page, { 'Mot de passe': 'faux' });
    await press(page, 'Ouvrir');
    await expect(page.getByRole('alert')).toHaveText('Le mot de passe est incorrect.');
    await fill(page, { 'Mot de passe': secured.CreatePassword });
    await press(page, 'Ouvrir');
    await expect(page.locator('tbody')).toContainText('1,4 ko');
    await expect(imprint).toBeVisible();
    await inspect(page, 'listing');

    const fetched: string[] = [];
    page.on('request', (request) => fetched.push(request.url()));
    await page.getByRole('link', { name: 'plan.csv', exact: true }).click();
    await expect(
      page.frameLocator('.reader').getByRole('button', { name: 'Imprimer' }),
    ).toBeVisible();
    expect(fetched.filter((url) => url.includes('/_/a/de-'))).toEqual([]);
    expect(await page.content()).not.toMatch(/Afdrukken|Imprimir|Stampa|印刷/);
    await inspect(page, 'preview');
    const saved = page.waitForEvent('download');
    await page.getByRole('link', { name: 'Télécharger' }).click();
    expect(readFileSync(await (await saved).path(), 'utf8')).toHaveLength(1400);
  });
});

test.describe(() => {
  test.use({ locale: 'de-CH', timezoneId: 'Europe/Zurich' });

  test('a link follows the region, and leaves an input method its keys', async ({
    page,
    admin,
  }) => {
    const folder = await folderWith(admin, { a: 'a'.repeat(1500) });
    await page.goto((await createLink(admin, folder, ['Preview', 'Download'])).LinkUrl);
    await expect(page.locator('tbody')).toContainText('1.5 KB');
    const time = page.locator('tbody time');
    const moment = new Date((await time.getAttribute('datetime'))!);
    const inZurich = {
      dateStyle: 'medium',
      timeStyle: 'short',
      timeZone: 'Europe/Zurich',
    } as const;
    await expect(time).toHaveText(moment.toLocaleString('de-CH', inZurich));

    for (const composing of [{ isComposing: true }, { keyCode: 229 }, {}]) {
      await expect(page.locator('.keys')).toHaveJSProperty('open', false);
      await page.dispatchEvent('body', 'keydown', { key: '?', ...composing });
    }
    await expect(page.locator('.keys')).toHaveJSProperty('open', true);
  });
});

test('the console sets links, a colour and a language @long', async ({ page, newPage, admin }) => {
  await signIn(page, admin, '/admin/settings');
  const form = page.getByRole('form', { name: 'Organisation' });
  await press(form, 'Add a link');
  await fill(form, { 'Label of link 1': IMPRINT.Label, 'Address of link 1': 'javascript:void(0)' });
  await form.getByLabel('Default language').selectOption('日本語');
  await press(form, 'Save organisation settings');
  await expect(form.getByRole('alert')).toContainText('must start with https://');
  await fill(form, { 'Address of link 1': IMPRINT.Url, 'Accent colour': '#ffee00' });
  await press(form, 'Save organisation settings');
  await expect(form.getByRole('alert')).toContainText('too little contrast');

  const outsider = await newPage();
  const folder = await folderWith(admin, { a: '' });
  for (const [accent, shown] of [
    ['#000000', 'rgb(0, 0, 0)'],
    ['#00a800', 'rgb(0, 168, 0)'],
    ['#1a3d8f', 'rgb(26, 61, 143)'],
  ]) {
    await fill(form, { 'Accent colour': accent });
    await press(form, 'Save organisation settings');
    await expect.poll(() => admin.call('GET', PATH)).toMatchObject({ Accent: accent });
    await outsider.goto('/login');
    await expect(outsider.getByRole('button')).toHaveCSS('background-color', shown);
    await checkAccessibility(outsider);
    await checkAccessibility(page);
  }
  await inspect(page, 'console');
  await page.goto(`/f/${folder}`);
  await expect(page.locator('.btn-main').first()).toHaveCSS('background-color', 'rgb(26, 61, 143)');
  await page.getByRole('row').last().click();
  await page.getByRole('button', { name: /^Account of/ }).click();
  await inspect(page, 'menu');
  await page.context().route(IMPRINT.Url, (route) => route.fulfill({ body: 'imprint' }));
  const opened = page.context().waitForEvent('page');
  await page.getByRole('menuitem', { name: IMPRINT.Label }).click();
  await expect(await opened).toHaveURL(IMPRINT.Url);
});
