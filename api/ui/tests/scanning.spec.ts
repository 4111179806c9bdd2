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
const ZIP_HEADER = '\x14\0\x01\0\0\0\0\0\x21\0\0\0\0\0\x20\0\0\0\x14\0\0\0\x01\0\0\0';
/** A zip archive with one stored member that is flagged as encrypted. */
const ENCRYPTED_ZIP = [
  `PK\x03\x04${ZIP_HEADER}a${'x'.repeat(32)}`,
  `PK\x01\x02\x14\0${ZIP_HEADER}${'\0'.repeat(14)}a`,
  'PK\x05\x06\0\0\0\0\x01\0\x01\0\x2f\0\0\0\x3f\0\0\0\0\0',
].join('');
const ALERTS = 'AlertExceedsMax yes\nAlertEncrypted yes\n';
const SOUND_LIMITS = `${ALERTS}MaxFileSize 1M\nMaxScanSize 1M\n`;
const env = { PATH: `${process.env.SKEP_TOOLS_PATH ?? ''}:/usr/sbin` };
let clamd: ReturnType<typeof spawn> | undefined;

async function startClamd(folder: string, limits = SOUND_LIMITS) {
  const free = createServer().listen(0, '127.0.0.1');
  await once(free, 'listening');
  const { port } = free.address() as AddressInfo;
  await once(free.close(), 'close');
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/own.ndb`, `Skep.Test:0:*:${Buffer.from(MARKER).toString('hex')}\n`);
  const settings = `Foreground yes\nDatabaseDirectory ${folder}\nTCPAddr 127.0.0.1\nTCPSocket ${port}\n${limits}`;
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

test('a scanner with weak limits is refused, or shown as weak @long', async ({
  page,
  admin,
}, info) => {
  test.skip(spawnSync('clamd', ['--help'], { env }).status !== 0, 'clamd is not installed');
  const Address = await startClamd(info.outputPath('clamd'), ALERTS);
  await expect(() => admin.call('POST', '/a/skep/scan/test', { Address })).toPass();
  await signIn(page, admin, '/admin/scanning');
  await fill(page, { 'Address of clamd': Address });
  await page.getByLabel('Scan files for viruses').check();
  await press(page, 'Save scanner settings');
  await expect(page.getByText(/would let files pass unread.*MaxScanSize 2000M/)).toBeVisible();

  await admin.call('PUT', '/a/skep/scan', { Enabled: true, Address, Force: true });
  await page.reload();
  await expect(page.getByText(/Files can pass unread.*MaxScanSize 2000M/)).toBeVisible();
  await inspect(page, 'scanning-weak');
});

test('blocked files are marked, and a missing scan is shown at once @long', async ({
  page,
  admin,
}, info) => {
  test.skip(spawnSync('clamd', ['--help'], { env }).status !== 0, 'clamd is not installed');
  const Address = await startClamd(info.outputPath('clamd'));
  await expect(() => admin.call('PUT', '/a/skep/scan', { Enabled: true, Address })).toPass();
  const ana = await admin.createUser('Ana');
  const files = { 'offer.txt': `${MARKER}!`, 'locked.zip': ENCRYPTED_ZIP, 'plain.txt': 'text' };
  const folder = await folderWith(ana, files);
  const read = (name: string) => admin.get(`${folder}/${name}`);
  await expect(read('offer.txt')).rejects.toThrow('Skep.Test');
  const refusal = String(await read('locked.zip').catch((error: unknown) => error));

  await signIn(page, admin, `/f/${folder}`);
  await expect(page.getByRole('img', { name: 'Blocked by the virus scanner' })).toHaveCount(2);
  await inspect(page, 'scanning-marks');
  await page.goto('/activity');
  await expect(page.getByText('The virus scanner blocked a file')).toBeVisible();
  await inspect(page, 'scanning-notice');
  await page.getByRole('link', { name: 'Show blocked files' }).click();
  await expect(page.getByRole('row', { name: 'locked.zip' })).toContainText('Encrypted');
  await inspect(page, 'scanning-blocked');
  await press(page, 'Scan blocked files again');
  await submit(page, 'Start scanning');
  await press(page, 'Release by ID…');
  await fill(page, { 'ID of the file': /by the id (\d+-\d+)/.exec(refusal)![1] });
  await inspect(page, 'scanning-release');
  await submit(page, 'Release');
  await expect(page.getByRole('row', { name: 'locked.zip' })).toBeHidden();
  await read('locked.zip');
  await chooseAction(page, `${folder}/offer.txt`, 'Release');
  await submit(page, 'Release');

  clamd!.kill('SIGKILL');
  await once(clamd!, 'exit');
  const late = await folderWith(admin, { 'new.txt': 'new', 'inner/new.txt': 'newer' });
  for (const name of ['new.txt', 'inner']) {
    await page.goto(`/f/${late}`);
    await chooseAction(page, name, 'Download');
    await expect(page.getByText('has not been scanned for viruses yet')).toBeVisible();
  }
});
