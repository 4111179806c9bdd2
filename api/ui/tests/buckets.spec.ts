import { createHash, createHmac, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { useOwnCluster } from './support/own-cluster';
import { chooseAction, submit } from './support/steps';

interface KeyPair {
  AccessKey: string;
  SecretKey: string;
}

/** Signs texts by S3's Signature Version 4. */
function signer({ AccessKey, SecretKey }: KeyPair) {
  const date = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${date.slice(0, 8)}/any/s3/aws4_request`;
  const step = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest();
  const key = scope.split('/').reduce<Buffer>(step, Buffer.from(`AWS4${SecretKey}`));
  const sign = (text: string) => step(key, text).toString('hex');
  return { date, scope, credential: `${AccessKey}/${scope}`, sign };
}

/** Returns a page whose form uploads at most `bytes` into a folder of the common files. */
function formPage(pair: KeyPair, api: string, site: string, folder: string, bytes: number) {
  const { date, credential, sign } = signer(pair);
  const exact = {
    bucket: 'common-files',
    success_action_redirect: `${site}/done`,
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': credential,
    'x-amz-date': date,
  };
  const conditions = [
    ...Object.entries(exact).map(([name, value]) => ({ [name]: value })),
    ['starts-with', '$key', `${folder}/`],
    ['content-length-range', 1, bytes],
  ];
  const policy = btoa(JSON.stringify({ expiration: new Date(Date.now() + 600_000), conditions }));
  const fields = {
    ...exact,
    key: `${folder}/\${filename}`,
    policy,
    'x-amz-signature': sign(policy),
  };
  const inputs = Object.entries(fields).map(
    ([name, value]) => `<input type="hidden" name="${name}" value="${value}">`,
  );
  return `<!doctype html><meta charset="utf-8">
    <form method="post" enctype="multipart/form-data" action="${api}/common-files">
      ${inputs.join('')}<input type="file" name="file"><button name="go">Upload</button>
    </form>`;
}

/** Sends the page's form as a script with a progress bar does, which needs a preflight. */
function sendByScript(form: HTMLFormElement) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest();
    request.upload.onprogress = () => {};
    request.onloadend = () => resolve(`${request.status} ${request.responseText}`);
    request.open('POST', form.action);
    request.send(new FormData(form));
  });
}

async function putSigned(pair: KeyPair, url: string, body = '') {
  const { date, scope, credential, sign } = signer(pair);
  const { host, pathname, search } = new URL(url);
  const hash = (text: string) => createHash('sha256').update(text).digest('hex');
  const names = 'host;x-amz-date';
  const head = `PUT\n${pathname}\n${search.slice(1)}\nhost:${host}\nx-amz-date:${date}\n\n${names}`;
  const signature = sign(`AWS4-HMAC-SHA256\n${date}\n${scope}\n${hash(`${head}\n${hash(body)}`)}`);
  const authorization = `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=${names}, Signature=${signature}`;
  const headers = { authorization, 'x-amz-date': date, 'x-amz-content-sha256': hash(body) };
  const response = await fetch(url, { method: 'PUT', headers, body });
  expect(response.ok, await response.text()).toBe(true);
}

test('a page of another site uploads by a form', async ({ page, admin, baseURL }) => {
  const pair = (await admin.call('POST', '/a/auth/token/s3', {})) as KeyPair;
  const folder = unique('forms');
  const buffer = randomBytes(300_000);
  const choose = (buffer: Buffer) =>
    page.locator('[name=file]').setInputFiles({ name: 'Wäbe; 1.bin', mimeType: '', buffer });
  const server = createServer(({ headers }, response) => {
    response.setHeader('content-type', 'text/html');
    response.end(formPage(pair, baseURL!, `http://${headers.host}`, folder, buffer.length));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    await choose(buffer);
    await page.getByText('Upload').click();
    await page.waitForURL((url) => url.searchParams.get('key') === `${folder}/Wäbe; 1.bin`);

    await choose(randomBytes(buffer.length + 1));
    expect(await page.locator('form').evaluate(sendByScript)).toMatch(/^400 .*EntityTooLarge/s);
    expect(buffer.equals(await admin.get(`common-files/${folder}/Wäbe; 1.bin`))).toBe(true);
  } finally {
    server.close().closeAllConnections();
  }
});

test.describe('the console @long', () => {
  useOwnCluster(1);

  test('shows the settings of each bucket', async ({ page, admin, baseURL }) => {
    const pair = (await admin.call('POST', '/a/auth/token/s3', {})) as KeyPair;
    const reading = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject' };
    const Statement = [{ ...reading, Resource: 'arn:aws:s3:::media/*' }];
    const enabled = '<Status>Enabled</Status>';
    for (const [target, body] of Object.entries({
      plain: '',
      media: '',
      vault: '',
      'media?policy=': JSON.stringify({ Version: '2012-10-17', Statement }),
      'media?lifecycle=': `<LifecycleConfiguration><Rule>${enabled}<Filter/>
        <Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>`,
      'vault?versioning=': `<VersioningConfiguration>${enabled}</VersioningConfiguration>`,
      'vault?object-lock=': `<ObjectLockConfiguration>
        <ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>`,
    }))
      await putSigned(pair, `${baseURL}/${target}`, body);

    await signIn(page, admin, '/admin/workspaces');
    const chips = (name: string) => page.getByRole('row', { name }).locator('.chip');
    await expect(chips('plain')).toHaveText(['Not public']);
    await expect(chips('media')).toHaveText(['Public', 'Expiring']);
    await expect(chips('vault')).toHaveText(['Not public', 'Versioned', 'Object lock']);
    await inspect(page, 'buckets');

    const json = { Buckets: [{ Name: 'media', IsPublic: true }] };
    await page.route('**/a/skep/buckets', (route) => route.fulfill({ json }));
    await page.reload();
    await expect(page.getByRole('row', { name: 'media' })).toContainText('cannot be read');
  });
});

/** Tries each way in which a page of the same origin can run a file. */
async function runs(src: string) {
  const script = Object.assign(document.createElement('script'), { src });
  const tries = await Promise.allSettled([
    new Promise((onload, onerror) =>
      document.head.append(Object.assign(script, { onload, onerror })),
    ),
    new Promise((onmessage, onerror) => Object.assign(new Worker(src), { onmessage, onerror })),
    navigator.serviceWorker.register(src),
  ]);
  return tries.some(({ status }) => status === 'fulfilled');
}

test.describe('a public bucket @long', () => {
  useOwnCluster(1);

  test('runs no script, and is turned off like a link', async ({
    page,
    browser,
    admin,
    baseURL,
  }) => {
    const pair = (await admin.call('POST', '/a/auth/token/s3', {})) as KeyPair;
    const Resource = 'arn:aws:s3:::site/pub/*';
    const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource }];
    await putSigned(pair, `${baseURL}/site`);
    await putSigned(pair, `${baseURL}/site?policy=`, JSON.stringify({ Statement }));
    const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7">
      <script>self.ran = true</script></svg>`;
    await putSigned(pair, `${baseURL}/site/pub/`);
    const put = (name: string, body: string, type: string) =>
      admin.send('PUT', `/dav/site/pub/${name}`, body, { 'content-type': type });
    await put('a.svg', svg, 'image/svg+xml');
    await put('a.js', 'self.postMessage?.(1)', 'text/javascript');

    const stranger = await browser.newPage();
    await stranger.goto(`${baseURL}/site/pub/a.svg`);
    expect(await stranger.evaluate(() => 'ran' in self)).toBe(false);
    // This document has the page's origin, but no policy of its own.
    await stranger.goto(`${baseURL}/healthz`);
    expect(await stranger.evaluate(runs, '/site/pub/a.js')).toBe(false);
    await stranger.goto(`${baseURL!.replace('127.0.0.1', 'localhost')}/healthz`);
    const width = await stranger.evaluate(async (src) => {
      const picture = Object.assign(new Image(), { src });
      await picture.decode();
      return picture.naturalWidth;
    }, `${baseURL}/site/pub/a.svg`);
    expect(width).toBe(7);
    await stranger.close();

    await signIn(page, admin, '/links');
    await expect(page.getByText('anybody can read pub/*')).toBeVisible();
    await inspect(page, 'public-buckets');
    await chooseAction(page, 'site', 'Turn off link');
    await submit(page, 'Turn off link');
    await expect(page.getByText('There are none yet')).toBeVisible();
    expect((await fetch(`${baseURL}/site/pub/a.svg`)).status).toBe(403);
  });
});
