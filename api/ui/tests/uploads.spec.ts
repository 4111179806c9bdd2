import { createHash, randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { button, choose, folderWith, names } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { onDisk, TWO_PARTS, upload, uploadFirstPart, uploadFolder } from './support/uploads';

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

test('an upload and the page outlive their node @long', async ({ page, admin, cluster }) => {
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

test('an upload outlasts a token of 20 seconds @long', async ({ page, admin }) => {
  const [folder, bytes] = [await folderWith(admin), randomBytes(TWO_PARTS)];
  await page.route('**/a/frontend/session', (route) =>
    route.continue({ postData: { AuthInfo: { type: 'refresh', seconds: '20' } } }),
  );
  await signIn(page, admin, `/f/${folder}`);
  const { sent, held } = await uploadFirstPart(page, onDisk('big', bytes));
  const { authorization } = held.request().headers();
  await expect
    .poll(
      async () => (await admin.send('GET', '/a/skep/start', undefined, { authorization })).status,
    )
    .toBe(401);
  await held.continue();
  await expect(page.getByText('1 file uploaded')).toBeVisible();
  expect(sent).not.toContain('0');
  expect(bytes.equals(await admin.get(`${folder}/big`))).toBe(true);
});

test('one upload is paused while a folder arrives @long', async ({ page, admin }) => {
  await signIn(page, admin, `/f/${await folderWith(admin)}`);
  const { sent } = await uploadFirstPart(page, onDisk('big', randomBytes(TWO_PARTS)));
  await button(page, 'Pause big').click();
  await uploadFolder(page, dirname(onDisk('Plans/deck', 'deck')));
  await button(page, 'Files in Plans').click();
  await expect(page.getByRole('region', { name: 'Uploads' })).toContainText(/deck\s*100%/);
  expect(sent).toEqual([]);
  await button(page, 'Resume big').click();
  await expect(names(page)).toHaveText(['Plans', 'big']);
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

test('an upload of 2 GiB loses its node halfway @long', async ({ page, admin, cluster }) => {
  test.setTimeout(3_600_000);
  const [folder, path] = [await folderWith(admin), onDisk('huge', '')];
  const [written, read] = [createHash('sha256'), createHash('sha256')];
  for (let part = 0; part < 256; part++) {
    const bytes = randomBytes(8 << 20);
    written.update(bytes);
    appendFileSync(path, bytes);
  }
  await signIn(page, admin, `/f/${folder}`);
  const sent: number[] = [];
  page.on('request', (request) => void sent.push(Number(request.headers()['x-skep-part'])));
  await upload(page, path);
  await expect.poll(() => sent.includes(128), { timeout: 0 }).toBe(true);
  await cluster.kill(0);
  await expect(page.getByText('Continuing through')).toBeVisible();
  // Only this node can renew the token, and a slow machine needs that.
  await cluster.start(0);
  await expect(page.getByText('1 file uploaded')).toBeVisible({ timeout: 0 });
  rmSync(path);

  const parts = sent.filter(Number.isInteger);
  expect(parts).toEqual(parts.toSorted((a, b) => a - b));
  const { body } = await admin.send('GET', `/dav/${folder}/huge`);
  await body!.pipeTo(new WritableStream({ write: (bytes) => void read.update(bytes) }));
  expect(read.digest('hex')).toBe(written.digest('hex'));
});

test('196 of 200 files arrive while the conflict dialog is open @long', async ({ page, admin }) => {
  const taken = ['0', '1', '2', '3'];
  const folder = await folderWith(admin, Object.fromEntries(taken.map((name) => [name, 'old'])));
  await signIn(page, admin, `/f/${folder}`);
  await upload(
    page,
    Array.from({ length: 200 }, (_, name) => onDisk(String(name), 'new')),
  );
  await expect(page.getByText('4 files already exist')).toBeVisible();
  await button(page, 'Review').click();
  await expect(page.getByText('196 files uploaded')).toBeVisible({ timeout: 0 });
  await page.getByRole('dialog').getByLabel('2', { exact: true }).selectOption('Skip');
  await button(page, 'Continue').click();
  await expect(page.getByText('199 files uploaded')).toBeVisible();
  const contents = await Promise.all(taken.map((name) => admin.get(`${folder}/${name}`)));
  expect(contents.join()).toBe('new,new,old,new');
});

test('a list whose node dies while it loads comes from another @long', async ({
  page,
  admin,
  cluster,
}) => {
  await signIn(page, admin, `/f/${await folderWith(admin, { 'In/deep': '' })}`);
  await page.route(
    '**/a/skep/list/**/In?*',
    (route) => cluster.kill(0).then(() => route.continue()),
    { times: 1 },
  );
  await choose(page, 'In', 'Open');
  await expect(names(page)).toHaveText(['deep']);
  await expect(page.getByText('Continuing through')).toBeVisible();
  await expect(page.locator('dialog, [role=alert]')).toHaveCount(0);
});

test('an upload does not recreate its folder after a move @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'secret/old': 'text' });
  await signIn(page, admin, `/f/${folder}/secret`);
  const { held } = await uploadFirstPart(page, onDisk('big', randomBytes(TWO_PARTS)));
  await admin.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'MOVE', Path: `${folder}/secret`, Target: `${folder}/moved` }],
  });
  const commit = page.waitForResponse(
    (response) =>
      response.request().method() === 'POST' && response.url().includes('/a/skep/uploads/'),
  );
  await held.continue();
  expect((await commit).status()).toBe(404);
  expect((await admin.send('GET', `/a/tree/stat/${folder}/secret`)).status).toBe(404);
});
