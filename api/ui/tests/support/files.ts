// Shortcuts for the tests of the file screens.
import { randomUUID } from 'node:crypto';
import type { Page } from '@playwright/test';
import { unique, type Client } from './fixture';

/** Creates a folder with small files, given by their paths below it, and returns its path. */
export async function folderWith(client: Client, files: Record<string, string> = {}) {
  const folder = `common-files/${unique('Folder')}`;
  await client.mkdir(folder);
  const steps = Object.entries(files).map(([name, Contents]) => ({
    Type: 'PUT_FILE',
    Path: `${folder}/${name}`,
    Contents,
    Recursive: name.includes('/'),
  }));
  while (steps.length > 0)
    await client.call(
      'POST',
      '/a/tree/batch',
      { Operations: steps.splice(0, 500) },
      { 'idempotency-key': randomUUID() },
    );
  return folder;
}

/** Renames a folder, and gives its name to a new one. */
export const replaceFolder = (client: Client, Path: string) =>
  client.call('POST', '/a/tree/batch', {
    Operations: [
      { Type: 'MOVE', Path, Target: `${Path} 2` },
      { Type: 'CREATE_FOLDER', Path },
    ],
  });

/** Finds the names in the list, once the server has answered all of the page's changes. */
export const names = (page: Page) => page.locator('[role=grid][aria-busy=false] .file');
export const row = (page: Page, name: string) =>
  page.getByRole('row').filter({ has: page.getByTitle(name, { exact: true }) });
export const button = (within: Pick<Page, 'getByRole'>, name: string) =>
  within.getByRole('button', { name, exact: true });

/** Runs a command from the context menu of a row. */
export async function choose(page: Page, name: string, command: string) {
  await row(page, name).click({ button: 'right' });
  await page.getByRole('menuitem', { name: command, exact: true }).click();
}
