import { execFileSync } from 'node:child_process';
import { dirname } from 'node:path';
import { choose, folderWith } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { onDisk } from './support/uploads';

test('tar archives are listed, as far as they can be read @long', async ({ page, admin }) => {
  const long = `${'plans/'.repeat(20)}deck.txt`;
  const source = dirname(onDisk('tar/first', 'x'.repeat(700)));
  onDisk(`tar/${long}`, 'deck');
  const tar = (...options: string[]) =>
    execFileSync('tar', [...options, '-cf', '-', 'first', 'plans'], { cwd: source });
  const folder = await folderWith(admin, { 'e.tar.gz': 'This is no archive.' });
  await admin.put(`${folder}/a.tar`, tar('--format=ustar'));
  await admin.put(`${folder}/b.tar.gz`, tar('--format=gnu', '-z'));
  await admin.put(`${folder}/c.tgz`, tar('--format=pax', '-z'));
  await admin.put(`${folder}/d.tar`, tar('--format=ustar').subarray(0, 1000));

  await signIn(page, admin, `/f/${folder}`);
  await choose(page, 'a.tar', 'Preview');
  for (const name of ['a.tar', 'b.tar.gz', 'c.tgz']) {
    const preview = page.getByRole('dialog', { name: `Preview of ${name}` });
    await expect(preview.getByRole('cell')).toHaveText(['first', '700 B', long, '4 B']);
    await expect(preview).not.toContainText('Only the beginning');
    await page.keyboard.press('ArrowRight');
  }
  await expect(page.getByRole('cell')).toHaveText(['first', '700 B']);
  await expect(page.getByRole('dialog')).toContainText('Only the beginning');
  await checkAccessibility(page);
  await page.keyboard.press('ArrowRight');
  await expect(page.getByRole('dialog')).toContainText('can’t be listed');
});

/** Records a short WebM video. It runs in the browser. */
async function record() {
  const canvas = document.createElement('canvas');
  const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' });
  const pieces: Blob[] = [];
  recorder.ondataavailable = ({ data }) => pieces.push(data);
  recorder.start(50);
  while (new Blob(pieces).size < 1000) {
    canvas.getContext('2d')!.fillRect(Math.random() * 300, Math.random() * 150, 20, 20);
    await new Promise(requestAnimationFrame);
  }
  await new Promise((resolve) => ((recorder.onstop = resolve), recorder.stop()));
  return [...new Uint8Array(await new Blob(pieces).arrayBuffer())];
}

test('a video gets the subtitles that lie beside it @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, {
    'film.de.srt': '1\r\n00:00:00,000 --> 00:01:00,500\r\nGuten Tag, Welt\r\n',
    'film.vtt': 'WEBVTT\n\n00:00.000 --> 01:00.000\nHello\n',
    'film 2.vtt': 'WEBVTT\n',
  });
  await admin.put(`${folder}/film.webm`, Buffer.from(await page.evaluate(record)));
  await signIn(page, admin, `/f/${folder}`);
  await choose(page, 'film.webm', 'Preview');
  const tracksOf = (video: HTMLVideoElement) =>
    [...video.textTracks].map(({ label, mode, cues }) => [
      label,
      mode,
      (cues?.[0] as VTTCue | undefined)?.text,
    ]);
  await expect
    .poll(() => page.locator('video').evaluate(tracksOf))
    .toEqual([
      ['German', 'showing', 'Guten Tag, Welt'],
      ['Subtitles', 'disabled', undefined],
    ]);
});
