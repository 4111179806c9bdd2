import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Page, Route } from '@playwright/test';
import { button, choose, folderWith, names } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';

const TWO_PARTS = (8 << 20) + 1000;

function onDisk(name: string, content: string | Buffer) {
  const path = test.info().outputPath(name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

async function upload(page: Page, path: string, through = 'Upload') {
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    button(page, through).click(),
  ]);
  await chooser.setFiles(path);
}

/** Starts an upload and holds its second part back once. Returns all part numbers that are sent. */
async function uploadFirstPart(page: Page, path: string) {
  const sent: string[] = [];
  let held: Route | undefined;
  await page.route('**/a/skep/uploads/**', (route) => {
    const part = route.request().headers()['x-skep-part'];
    if (part) sent.push(part);
    if (part === '1' && !held) held = route;
    else void route.continue();
  });
  await upload(page, path);
  await expect.poll(() => !!held).toBe(true);
  sent.length = 0;
  return { sent, held: held! };
}

test('a dropped folder arrives while its conflicts wait', async ({ page, admin, context }) => {
  const folder = await folderWith(admin, {
    'Drop/a': 'old',
    'Drop/b': 'old',
    'Drop/c': 'old',
    'Drop/same': 'new',
  });
  const files = ['a', 'b', 'c', 'same', 'deep/d'].map((name) => onDisk(`Drop/${name}`, 'new'));
  mkdirSync(`${dirname(files[0])}/empty`);
  await signIn(page, admin, `/f/${folder}`);
  await expect(names(page)).toHaveText(['Drop']);
  const browser = await context.newCDPSession(page);
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const) {
    const data = { items: [], files: [dirname(files[0])], dragOperationsMask: 1 };
    await browser.send('Input.dispatchDragEvent', { type, x: 600, y: 400, data });
  }
  await expect(page.getByText('2 files uploaded')).toBeVisible();
  await expect(page.getByText('3 files already exist')).toBeVisible();
  await button(page, 'Review').click();
  await page.getByLabel('b', { exact: true }).selectOption('Keep both');
  await page.getByLabel('c', { exact: true }).selectOption('Skip');
  await checkAccessibility(page);
  await button(page, 'Continue').click();
  await expect(page.getByText('4 files uploaded')).toBeVisible();
  for (const [name, text] of Object.entries({
    a: 'new',
    b: 'old',
    'b (2)': 'new',
    c: 'old',
    'deep/d': 'new',
  })) {
    expect(String(await admin.get(`${folder}/Drop/${name}`))).toBe(text);
  }
  await choose(page, 'Drop', 'Open');
  await expect(names(page)).toContainText(['deep', 'empty']);
});

for (const isSame of [true, false]) {
  const outcome = isSame ? 'the same file resumes' : 'another file starts over @long';
  test(`after a reload, ${outcome}`, async ({ page, admin }) => {
    const [folder, bytes] = [await folderWith(admin), randomBytes(TWO_PARTS)];
    await signIn(page, admin, `/f/${folder}`);
    const { sent } = await uploadFirstPart(page, onDisk('big', bytes));
    await button(page, 'Pause all').click();
    page.on('dialog', (question) => question.accept());
    await page.reload();
    if (!isSame) bytes[0] ^= 1;
    await upload(page, onDisk('big', bytes), 'Choose it again');
    await expect(page.getByText('1 file uploaded')).toBeVisible();
    expect(sent[0]).toBe(isSame ? '1' : '0');
    expect(bytes.equals(await admin.get(`${folder}/big`))).toBe(true);
  });
}

test('a change whose answer is lost takes effect once', async ({ page, admin }) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { before: '' })}`);
  await page.route('**/a/tree/batch', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  });
  await choose(page, 'before', 'Rename');
  await page.keyboard.type('after\n');
  await expect(page.getByRole('dialog')).toBeHidden();
  await expect(names(page)).toHaveText(['after']);
});

test('an upload and the page outlive their node', async ({ page, admin, cluster }) => {
  const [folder, bytes] = [await folderWith(admin), randomBytes(TWO_PARTS)];
  await signIn(page, admin, `/f/${folder}`);
  const { sent, held } = await uploadFirstPart(page, onDisk('big', bytes));
  await cluster.kill(0);
  await held.abort();
  await expect(page.getByText('1 file uploaded')).toBeVisible();
  expect(sent).not.toContain('0');
  expect(bytes.equals(await admin.get(`${folder}/big`))).toBe(true);
  await admin.put(`${folder}/later`, '');
  await expect(names(page)).toHaveText(['big', 'later']);
});

test('a reload without its node continues on another @long', async ({ page, admin, cluster }) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { kept: '' })}`);
  await expect(names(page)).toHaveText(['kept']);
  await expect
    .poll(() =>
      page.evaluate(
        async () => !!(await navigator.serviceWorker.ready) && !!(await caches.match('/f')),
      ),
    )
    .toBe(true);
  await cluster.kill(0);
  await admin.createUser('Elected');
  await page.reload({ waitUntil: 'commit' });
  await expect(names(page)).toHaveText(['kept']);
});

test('an upload renews a token that is refused @long', async ({ page, admin }) => {
  await signIn(page, admin, `/f/${await folderWith(admin)}`);
  const { held } = await uploadFirstPart(page, onDisk('big', randomBytes(TWO_PARTS)));
  await Promise.all([page.waitForRequest('**/a/frontend/session'), held.fulfill({ status: 401 })]);
  await expect(names(page)).toHaveText(['big']);
});

test('the page leaves a node that is frozen @long', async ({ page, admin, cluster }) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { before: '' })}`);
  await choose(page, 'before', 'Rename');
  process.kill(cluster.nodes[0].pid, 'SIGSTOP');
  try {
    await page.keyboard.type('after\n');
    await expect(names(page)).toHaveText(['after']);
  } finally {
    process.kill(cluster.nodes[0].pid, 'SIGCONT');
  }
});
