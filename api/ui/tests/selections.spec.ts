// A selection downloads, however many names it has.
import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import JSZip from 'jszip';
import { choose, folderWith, names } from './support/files';
import { expect, signIn, test, type Client } from './support/fixture';
import { inspect } from './support/inspect';

const INVOICES = Array.from({ length: 60 }, (_, n) => `${n} März +&=% ${'x'.repeat(150)}.txt`);

/** Selects all of a folder's files but the first. */
async function selectInvoices(page: Page, admin: Client) {
  const folder = await folderWith(admin, Object.fromEntries(INVOICES.map((name) => [name, name])));
  await signIn(page, admin, `/f/${folder}`);
  await expect(names(page).first()).toBeVisible();
  await page.getByRole('grid').press('Control+a');
  await page
    .getByRole('grid')
    .getByRole('checkbox', { name: /\b0 März/ })
    .uncheck();
}

async function expectDownload(page: Page) {
  const saved = page.waitForEvent('download');
  await choose(page, INVOICES[1], 'Download');
  const zip = await JSZip.loadAsync(readFileSync(await (await saved).path()));
  expect(Object.keys(zip.files).sort()).toEqual(INVOICES.slice(1).sort());
  expect(await zip.file(INVOICES[7])!.async('string')).toBe(INVOICES[7]);
}

test('names that fit into no address are posted, and a refusal is shown', async ({
  page,
  admin,
}) => {
  await selectInvoices(page, admin);
  await expectDownload(page);
  await page.route('**/selection', (route) =>
    route.continue({ postData: `${route.request().postData()}%2Fgone.txt` }),
  );
  await choose(page, INVOICES[1], 'Download');
  await expect(page.getByRole('alert')).toContainText('gone.txt');
  await inspect(page, 'refused-selection');
});

test('another node serves them when the page’s own has failed @long', async ({
  page,
  admin,
  cluster,
}) => {
  await selectInvoices(page, admin);
  await cluster.kill(0);
  await expectDownload(page);
});
