import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Page, Route } from '@playwright/test';
import { button } from './files';
import { expect, test } from './fixture';

export const TWO_PARTS = (8 << 20) + 1000;

export function onDisk(name: string, content: string | Buffer) {
  const path = test.info().outputPath(name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

export async function upload(page: Page, path: string | string[], through = 'Upload') {
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    button(page, through).click(),
  ]);
  await chooser.setFiles(path);
}

/** Starts an upload and holds its second part back once. Returns all part numbers that are sent. */
export async function uploadFirstPart(
  page: Page,
  path: string,
  begin: (page: Page, path: string) => Promise<void> = upload,
) {
  const sent: string[] = [];
  let held: Route | undefined;
  await page.route('**/a/skep/uploads/**', (route) => {
    const part = route.request().headers()['x-skep-part'];
    if (part) sent.push(part);
    if (part === '1' && !held) held = route;
    else void route.continue();
  });
  await begin(page, path);
  await expect.poll(() => !!held).toBe(true);
  sent.length = 0;
  return { sent, held: held! };
}

export async function uploadFolder(page: Page, path: string) {
  await button(page, 'New').click();
  const chooser = page.waitForEvent('filechooser');
  await page.getByRole('menuitem', { name: 'Upload a folder' }).click();
  await (await chooser).setFiles(path);
}

/** Drops files from the disk, as the desktop would. */
export async function dropFiles(page: Page, files: string[]) {
  const devtools = await page.context().newCDPSession(page);
  const data = { items: [], files, dragOperationsMask: 1 };
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await devtools.send('Input.dispatchDragEvent', { type, x: 640, y: 500, data });
}
