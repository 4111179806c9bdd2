import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { translator } from '../src/language/patterns';
import { folderWith } from './support/files';
import { expect, test } from './support/fixture';
import { fill, press } from './support/steps';

test.use({ locale: 'de-DE' });

test('the catalogues fit the texts of the server @long', () => {
  execFileSync(process.execPath, ['scripts/server-texts.mjs']);
});

test('patterns translate phrases and keep names @long', () => {
  const { rights } = JSON.parse(readFileSync('src/language/server/de.json', 'utf8'));
  const translate = translator(rights);
  expect(translate('The group read may read, add and change in $& {0} (set on 2030-01-01).')).toBe(
    'Die Gruppe read darf in $& {0} ansehen, hinzufügen und ändern (festgelegt am 2030-01-01).',
  );
  expect(translate('Something else.')).toBeUndefined();
});

test('a German browser gets the server’s texts in German @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'deck.txt': 'deck' });
  const { LinkUrl } = await admin.call('PUT', '/a/share/link', {
    ShareLink: { RootNodes: [{ Path: folder }], Permissions: ['Preview', 'Download', 'Upload'] },
  });
  await page.goto(LinkUrl);
  await expect(page.getByRole('link', { name: 'deck.txt herunterladen' })).toBeVisible();

  await page.goto(`/admin/policies?path=${folder}`);
  await fill(page, { Benutzername: 'niemand', Passwort: 'falsches Passwort' });
  await press(page, 'Anmelden');
  await expect(page.getByRole('alert')).toHaveText('Benutzername oder Passwort ist falsch.');
  await fill(page, { Benutzername: admin.login, Passwort: admin.password });
  await press(page, 'Anmelden');
  await expect(page.locator('.answer')).toContainText('darf ansehen, herunterladen');
  await fill(page, { Element: 'nirgends' });
  await expect(page.getByText('nirgends: Das Element existiert nicht')).toBeVisible();

  await press(page, 'Neue Regel');
  await fill(page.getByRole('dialog'), { Name: 'Probe' });
  await page.getByRole('checkbox', { name: 'Alle', exact: true }).check();
  for (const name of ['Zeitraum', 'Art des Elements', 'Schlagwörter']) await press(page, name);
  await page.getByText('Als JSON').click();
  await page.locator('dialog .btn-main').click();
  await expect(page.locator('.tried b')).toBeVisible();

  await page.goto('/admin/audit');
  await expect(page.getByRole('table')).toContainText('Link anlegen');
});
