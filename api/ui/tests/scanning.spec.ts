// Virus scanning in the console, with a real clamd that knows one harmless text.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, press, submit } from './support/steps';

const MARKER = 'skepmarkerforthescanner';
const env = { PATH: `${process.env.SKEP_TOOLS_PATH ?? ''}:/usr/sbin` };
let clamd: ReturnType<typeof spawn> | undefined;

async function startClamd(folder: string) {
  const free = createServer().listen(0, '127.0.0.1');
  await once(free, 'listening');
  const { port } = free.address() as AddressInfo;
  await once(free.close(), 'close');
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/own.ndb`, `Skep.Test:0:*:${Buffer.from(MARKER).toString('hex')}\n`);
  const settings = `Foreground yes\nDatabaseDirectory ${folder}\nTCPAddr 127.0.0.1\nTCPSocket ${port}\n`;
  writeFileSync(`${folder}/clamd.conf`, settings);
  clamd = spawn('clamd', ['-c', `${folder}/clamd.conf`], { env, stdio: 'ignore' });
  return `127.0.0.1:${port}`;
}

test.afterEach(async ({ admin }) => {
  await admin.call('PUT', '/a/skep/scan', { Enabled: false });
  clamd?.kill('SIGKILL');
});

test('a scanner is set up, and its finding is released', async ({ page, admin }, info) => {
  test.skip(spawnSync('clamd', ['--help'], { env }).status !== 0, 'clamd is not installed');
  const Address = await startClamd(info.outputPath('clamd'));
  await expect(() => admin.call('POST', '/a/skep/scan/test', { Address })).toPass();
  const folder = await folderWith(admin, { 'offer.txt': MARKER });

  await signIn(page, admin, '/admin/scanning');
  await fill(page, { 'Address of clamd': Address });
  await press(page, 'Test the connection');
  await expect(page.getByText('The scanner works: ClamAV')).toBeVisible();
  await page.getByLabel('Scan files for viruses').check();
  await press(page, 'Save scanner settings');
  await expect(page.getByRole('button', { name: 'Scan all files again' })).toBeVisible();
  const read = () => admin.call('POST', '/a/skep/text', { Path: `${folder}/offer.txt` });
  await expect(read()).rejects.toThrow('Skep.Test');

  await page.reload();
  await expect(page.getByRole('row', { name: 'offer.txt' })).toContainText('Skep.Test');
  await inspect(page, 'scanning');
  await chooseAction(page, `${folder}/offer.txt`, 'Release');
  await submit(page, 'Release');
  await expect(page.getByText('No infected file is known.')).toBeVisible();
  expect(await read()).toMatchObject({ Text: MARKER });
});
