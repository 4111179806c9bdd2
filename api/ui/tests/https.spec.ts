import { execFileSync } from 'node:child_process';
import { folderWith, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { useOwnCluster } from './support/own-cluster';
import { createHash, generateKeyPairSync } from 'node:crypto';
import { onDisk } from './support/uploads';

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pin = createHash('sha256')
  .update(publicKey.export({ type: 'spki', format: 'der' }))
  .digest('base64');

// The browser caches nothing from a server whose certificate error is merely ignored.
test.use({
  launchOptions: ({ launchOptions }, use) =>
    use({
      ...launchOptions,
      args: [...launchOptions.args!, `--ignore-certificate-errors-spki-list=${pin}`],
    }),
});
useOwnCluster(3);

test('over HTTPS, a reload without its node continues on another @long', async ({
  page,
  admin,
  cluster,
}) => {
  const folder = await folderWith(admin, { kept: '' });
  const key = onDisk('key.pem', privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const subject = ['-subj', '/CN=skep', '-addext', 'subjectAltName=IP:127.0.0.1'];
  const certificate = execFileSync('openssl', ['req', '-x509', '-key', key, ...subject]);
  cluster.environment = {
    SKEP_API_TLS_KEY_FILE: key,
    SKEP_API_TLS_CERTIFICATE_FILE: onDisk('certificate.pem', certificate),
  };
  // This file has its own process, because it has its own launch options.
  process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0';
  for (const [index, node] of cluster.nodes.entries()) {
    await cluster.kill(index);
    node.api = node.api.replace('http:', 'https:');
  }
  await cluster.start(0, 1, 2);
  const addresses = cluster.nodes.map(({ api }) => api);
  await expect
    .poll(async () => (await admin.call('GET', '/a/skep/start')).Nodes.sort())
    .toEqual(addresses);

  await signIn(page, admin, `${addresses[0]}/f/${folder}`);
  await expect(names(page)).toHaveText(['kept']);
  const hasShell = async () =>
    !!(await navigator.serviceWorker.ready) && !!(await caches.match('/f'));
  await expect.poll(() => page.evaluate(hasShell)).toBe(true);
  await cluster.kill(0);
  await admin.createUser('Elected');
  await page.reload({ waitUntil: 'commit' });
  await expect(names(page)).toHaveText(['kept']);
  expect(addresses.slice(1)).toContain(new URL(page.url()).origin);
});
