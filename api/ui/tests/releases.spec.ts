// This test needs a debug build, because a release build serves only the page that it contains.
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, signIn, test } from './support/fixture';
import { useOwnCluster } from './support/own-cluster';
import { onDisk } from './support/uploads';

const RELOADS = 200;

/** Copies the built page, and gives each of its scripts and styles another name. */
function nextRelease() {
  const built = process.env.TEST_PAGE_FOLDER ?? 'dist';
  const assets = readdirSync(`${built}/_/a`).filter((name) => /\.(m?js|css)$/.test(name));
  const renamed = (text: string) => text.replace(new RegExp(assets.join('|'), 'g'), 'next-$&');
  for (const file of ['index.html', ...assets.map((name) => `_/a/${name}`)])
    onDisk(`next/${renamed(file)}`, renamed(readFileSync(`${built}/${file}`, 'utf8')));
  return test.info().outputPath('next');
}

test.use({ serviceWorkers: 'block' });
useOwnCluster(3);

test('two releases behind one address load all their scripts @long', async ({
  page,
  admin,
  cluster,
}) => {
  test.slow();
  await cluster.kill(1);
  cluster.environment = { TEST_PAGE_FOLDER: nextRelease() };
  await cluster.start(1);
  const script = /\/_\/a\/next-[\w-]+\.js/.exec(
    await (await fetch(`${cluster.nodes[1].api}/f`)).text(),
  )![0];
  await expect.poll(async () => (await admin.send('GET', script)).status).toBe(200);

  // This balancer is the worst possible: it always asks for an asset where it is missing.
  let pageNode = 0;
  const balancer = createServer((incoming, outgoing) => {
    const { url = '', method, headers } = incoming;
    const node = url.startsWith('/_/a/') ? Number(!url.includes('/next-')) : pageNode;
    const forwarded = request(cluster.nodes[node].api + url, { method, headers }, (answer) =>
      answer.pipe(
        outgoing.writeHead(answer.statusCode!, { ...answer.headers, 'cache-control': 'no-store' }),
      ),
    );
    incoming.pipe(forwarded).on('error', () => outgoing.destroy());
  }).listen(0, '127.0.0.1');
  await once(balancer, 'listening');
  page.on('close', () => balancer.close());
  const address = `http://127.0.0.1:${(balancer.address() as AddressInfo).port}`;

  const failed: string[] = [];
  page.on('response', (answer) => {
    if (answer.url().includes('/_/a/') && !answer.ok()) failed.push(answer.url());
  });
  await signIn(page, admin, `${address}/links`);
  for (let reload = 0; reload < RELOADS; reload++) {
    pageNode = reload % 2;
    await page.reload();
    await expect(page.locator('h1')).toHaveText('My shares');
    await expect(page.locator('script[src*="/next-"]')).toHaveCount(pageNode);
  }
  expect(failed).toEqual([]);
  const missing = await fetch(`${address}/_/a/index-00000000.js`);
  expect([missing.status, await missing.text()]).toEqual([404, '']);
});
