import type { Page } from '@playwright/test';
import { startEditor } from './support/editor';
import { choose, folderWith, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { fill, press, submit } from './support/steps';

async function write(tab: Page, line: string, button = 'Save') {
  const editor = tab.frameLocator('iframe');
  await editor.getByLabel('Line').fill(line);
  await editor.getByRole('button', { name: button, exact: true }).click();
  await expect(editor.locator('body')).toContainText(`: ${line}`);
}

test('two people edit a new document through two nodes', async ({
  page,
  newPage,
  admin,
  cluster,
}) => {
  const editor = await startEditor(cluster.nodes.map(({ api }) => api));
  try {
    await signIn(page, admin, '/admin/office');
    await fill(page, { 'Address of the editor': editor.url });
    await page.getByLabel('Addresses from which the editor calls').fill('127.0.0.1');
    await press(page, 'Test the connection');
    await expect(page.getByText('It edits these files: docx')).toBeVisible();
    await inspect(page, 'office-settings');
    await press(page, 'Save and switch on');
    await expect(page.getByText('Office editing is on')).toBeVisible();

    const folder = await folderWith(admin);
    await page.goto(`/f/${folder}`);
    await press(page, 'New');
    await page.getByRole('menuitem', { name: 'New document' }).click();
    const opened = page.waitForEvent('popup');
    await submit(page, 'Create file', { Name: 'Plan' });
    const first = await opened;
    await write(first, 'one');
    await expect(first).toHaveTitle('Plan.docx');

    const bob = await admin.createUser('Bob');
    const other = await newPage(1);
    await signIn(other, bob, `/f/${folder}`);
    const joined = other.waitForEvent('popup');
    await choose(other, 'Plan.docx', 'Edit');
    const second = await joined;
    await write(second, 'two');
    await write(first, 'three');
    const path = `${folder}/Plan.docx`;
    expect((await bob.send('PUT', `/dav/${path}`, 'a sync client')).status).toBe(423);
    await write(second, 'four', 'Save and leave');

    expect(String(await bob.get(path))).toMatch(/one\nBob.*two\n.*three\nBob.*four$/);
    await bob.put(path, 'a sync client');
  } finally {
    editor.stop();
    await admin.call('DELETE', '/a/skep/office');
  }
});

test('a click only views slides, and a colleague unlocks an open file @long', async ({
  page,
  admin,
  cluster,
}) => {
  const editor = await startEditor(cluster.nodes.map(({ api }) => api));
  try {
    const settings = {
      EditorUrl: editor.url,
      Networks: ['127.0.0.1'],
      SkepUrl: cluster.nodes[0].api,
    };
    await admin.call('PUT', '/a/skep/office', settings);
    const folder = await folderWith(admin);
    const path = `${folder}/Talk.pptx`;
    await admin.put(path, 'slides');
    const bob = await admin.createUser('Bob');
    await signIn(page, bob, `/f/${folder}`);
    const viewed = page.waitForEvent('popup');
    await names(page).click();
    await expect((await viewed).frameLocator('iframe').getByText('Viewing Talk')).toBeVisible();
    await admin.put(path, 'a sync client');

    const opened = page.waitForEvent('popup');
    await choose(page, 'Talk.pptx', 'Edit');
    const tab = await opened;
    await write(tab, 'one');
    const mark = page.getByRole('img', { name: 'Open in the office editor' });
    await expect(mark).toBeVisible();
    await inspect(page, 'open-file');
    await choose(page, 'Talk.pptx', 'Unlock');
    await expect(page.getByRole('dialog')).toContainText('can go on saving');
    await inspect(page, 'unlock');
    await submit(page, 'Unlock');
    await expect(mark).toBeHidden();
    await write(tab, 'two');
    expect(String(await bob.get(path))).toMatch(/one\n.*two$/);

    const own = 'personal-files/Own.docx';
    await bob.put(own, 'a document');
    await admin.call('PUT', `/a/user/${bob.login}`, { Attributes: { 'skep:quota_bytes': '5' } });
    await page.goto('/f/personal-files');
    const limited = page.waitForEvent('popup');
    await choose(page, 'Own.docx', 'Edit');
    await expect((await limited).getByRole('status')).toContainText('the quota is used up');
    await expect((await limited).frameLocator('iframe').getByText('Viewing Own')).toBeVisible();

    await page.context().clearCookies();
    await signIn(page, admin, '/admin/office');
    await expect(page.getByText(`Browsers open it at ${editor.url}`)).toBeVisible();
    await inspect(page, 'office-origin');
  } finally {
    editor.stop();
    await admin.call('DELETE', '/a/skep/office');
  }
});
