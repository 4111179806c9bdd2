// The pictures that the server draws: TIFF, HEIC, and thumbnails of PDF and video.
import { Cluster } from './support/cluster';
import { openFolder, preview, sample, samples } from './support/documents';
import { button, choose, folderWith } from './support/files';
import { expect, test } from './support/fixture';
import { inspect } from './support/inspect';
import { useOwnCluster } from './support/own-cluster';

test('a TIFF is shown, and a damaged one can be downloaded', async ({ page, admin }) => {
  const cut = sample('Comb.tiff').subarray(0, 100);
  await openFolder(page, admin, { ...samples('Comb.tiff'), 'Cut.tif': cut });
  await preview(page, 'Comb.tiff');
  await expect(page.getByAltText('Comb.tiff')).toHaveJSProperty('naturalWidth', 320);
  await inspect(page, 'tiff');
  await preview(page, 'Cut.tif');
  await expect(page.getByRole('dialog')).toContainText('damaged, too large');
  await expect(button(page, 'Download the file')).toBeVisible();
});

test('the system’s programs draw HEIC, PDF and video', async ({ page, admin }) => {
  const names = ['Report.pdf', 'Comb.mp4', 'Comb.heic'];
  const folder = await openFolder(page, admin, samples(...names));
  for (const name of names) {
    const answer = await admin.send('GET', `/a/skep/thumbnail/${folder}/${name}`);
    test.skip(answer.status === 409, `SKIPPED: ${await answer.text()}`);
    await choose(page, name, 'Details and tags');
    await expect(page.locator('img[src^="blob:"]')).toBeVisible();
  }
  await preview(page, 'Comb.heic');
  await expect(page.getByAltText('Comb.heic')).toHaveJSProperty('naturalWidth', 320);
});

test('a long video has a thumbnail, although its index is at its end @long', async ({ admin }) => {
  const video = sample('Comb.mp4');
  const index = video.lastIndexOf('moov') - 4;
  const filling = Buffer.alloc(40 << 20);
  filling.write('free', filling.writeUInt32BE(filling.length));
  const path = `${await folderWith(admin)}/Long.mp4`;
  await admin.put(path, Buffer.concat([video.subarray(0, index), filling, video.subarray(index)]));
  const { status } = await admin.send('GET', `/a/skep/thumbnail/${path}`);
  test.skip(status === 409, 'SKIPPED: ffmpegthumbnailer or Landlock is missing');
  expect(status).toBe(200);
});

test.describe('without those programs @long', () => {
  useOwnCluster(1);

  test('the page names the missing one', async ({ page, admin }) => {
    const cluster = new Cluster();
    cluster.environment = { PATH: '/nonexistent' };
    await cluster.kill(0);
    await cluster.start(0);
    await openFolder(page, admin, samples('Comb.heic', 'Report.pdf'));
    await choose(page, 'Report.pdf', 'Details and tags');
    await expect(page.getByText('need the program pdftoppm')).toBeVisible();
    await inspect(page, 'no-thumbnail');
    await preview(page, 'Comb.heic');
    await expect(page.getByRole('dialog')).toContainText('need the program heif-thumbnailer');
    await expect(button(page, 'Download the file')).toBeVisible();
    await inspect(page, 'no-program');
  });
});
