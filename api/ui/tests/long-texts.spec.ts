// Search in mails, pages and texts that are longer than the index takes.
import { openFolder } from './support/documents';
import { choose, names, row } from './support/files';
import { expect, test } from './support/fixture';
import { inspect } from './support/inspect';

test('search finds what readers see, and details say where it ends @long', async ({
  page,
  admin,
}) => {
  const folder = await openFolder(page, admin, {
    'bank.eml': 'Content-Transfer-Encoding: quoted-printable\n\nDie =C3=9Cberweisung ist da',
    'team.html': '<p>Gesch&auml;fts<b>f&uuml;hrer</b>',
    'hive.log': `${'the last dronefly'.padStart(4 << 20)} and beyond`,
  });
  const box = page.getByRole('searchbox');
  await box.fill('dronefly');
  await box.press('Enter');
  for (const [word, name] of [
    ['dronefly', 'hive.log'],
    ['Überweisung', 'bank.eml'],
    ['Geschäftsführer', 'team.html'],
  ]) {
    await box.fill(word);
    await expect(names(page)).toHaveText([name], { timeout: 60_000 });
    await expect(row(page, name).locator('mark')).toHaveText(word);
  }
  await page.goto(`/f/${folder}`);
  await choose(page, 'hive.log', 'Details and tags');
  const note = page.getByText('Search covers only the first');
  await expect(note).toContainText(/4\.2\sMB.*ends with “the last dronefly”/s);
  await inspect(page, 'index-end');
  await choose(page, 'team.html', 'Details and tags');
  await expect(note).toBeHidden();
});
