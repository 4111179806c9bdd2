// Undoes accidents in the page, from the notice to the result.
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Page } from '@playwright/test';
import type { Schema } from '../src/core/schema';
import { waitUntil } from './support/cluster';
import { expect, signIn, test, unique, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { useOwnCluster } from './support/own-cluster';
import { createCell, createLink } from './support/shares';
import { chooseAction, press, submit } from './support/steps';

type Contents = Record<string, string>;

const PATIENT = { timeout: 600_000 };

const figure = (page: Page, label: string) =>
  page.locator('dl > div', { hasText: label }).locator('dd');

/** Returns a function that runs rclone with a new token, and with no configuration but this. */
async function rcloneOf(who: Client, api: string, Label: string) {
  const made = (await who.call('POST', '/a/auth/token/personal', { Label })) as Contents;
  const env = {
    PATH: process.env.PATH,
    HOME: test.info().outputPath(),
    RCLONE_CONFIG: test.info().outputPath('rclone.conf'),
    RCLONE_CONFIG_SKEP_TYPE: 'webdav',
    RCLONE_CONFIG_SKEP_URL: `${api}/dav`,
    RCLONE_CONFIG_SKEP_BEARER_TOKEN: made.AccessToken,
  };
  return (...words: string[]) => promisify(execFile)('rclone', ['--quiet', ...words], { env });
}

function localFolder(files: [string, string][]) {
  const folder = test.info().outputPath(unique('files'));
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of files) writeFileSync(join(folder, name), text);
  return folder;
}

test('a colleague’s changes in a folder are undone, and so is that undo @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const bob = await admin.createUser('Bob');
  const name = unique('plans');
  const file = `common-files/${name}/plan.txt`;
  await ana.mkdir(`common-files/${name}`);
  await ana.put(file, 'right');
  await bob.put(file, 'wrong');
  await signIn(page, ana, `/f/common-files?item=${name}`);
  await page.getByRole('row', { name }).click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Undo changes…' }).click();
  const author = page.getByRole('link', { name: bob.name });
  await expect(author).toContainText('All devices and tokens');
  await inspect(page, 'undo-authors');
  await author.click();
  await press(page, 'Undo these changes');
  await expect(page.getByText('The undo is finished.')).toBeVisible();
  expect(String(await ana.get(file))).toBe('right');

  await page.getByRole('link', { name: 'Take this undo back…' }).click();
  await press(page, 'Undo these changes');
  await expect.poll(async () => String(await ana.get(file))).toBe('wrong');
});

test('one confirmation from the notice also mends the author’s own files @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const bob = await admin.createUser('Bob');
  const folder = `common-files/${unique('laptop')}`;
  // The loss of twenty files of a colleague raises the notice.
  const older = Array.from({ length: 20 }, (_, at) => `${folder}/${at}.txt`);
  const own = [`${folder}/own.txt`, `${folder}/gone.txt`];
  await bob.mkdir(folder);
  for (const file of older) await bob.put(file, 'good');
  for (const file of own) await ana.put(file, 'good');
  await ana.put(`${own[1]}.locked`, 'scrambled');
  await ana.send('DELETE', `/dav/${own[1]}`);
  for (const file of [own[0], ...older]) await ana.put(file, 'scrambled');

  await signIn(page, ana, '/activity');
  await page.getByRole('link', { name: 'Review and undo…' }).click();
  const mend = page.getByRole('checkbox', { name: 'Also mend the new files' });
  const ruined = page.getByRole('list', { name: 'Ruined files' }).getByRole('listitem');
  await expect(figure(page, 'Earlier content')).toHaveText('21');
  await expect(figure(page, 'Brought back')).toHaveText('1');
  await inspect(page, 'undo-with-mending');
  await mend.uncheck();
  await expect(ruined).toHaveText([/own\.txt.*overwritten/s, /gone\.txt.*deleted/s]);
  await mend.check();
  await expect(figure(page, 'Brought back')).toHaveText('1');
  await press(page, 'Undo these changes');
  await expect(page.getByText('The undo is finished.')).toBeVisible();
  for (const file of [...own, ...older]) expect(String(await ana.get(file))).toBe('good');
});

test('an undo that leaves a file ruined says so, and leads to the second @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  await ana.put('personal-files/old.txt', 'good');
  const since = new Date().toISOString();
  await ana.put('personal-files/new.txt', 'good');
  for (const name of ['new', 'old']) await ana.put(`personal-files/${name}.txt`, 'scrambled');
  await signIn(page, ana, `/activity/undo?by=${ana.login}&since=${since}`);
  await press(page, 'Undo these changes');
  await expect(page.getByText('The undo has left 1 file overwritten or deleted.')).toBeVisible();
  await inspect(page, 'undo-ruined');
  await page.getByRole('link', { name: 'Mend these files…' }).click();
  const mend = page.getByRole('checkbox', { name: 'Also mend the new files' });
  await mend.uncheck();
  await expect(page.getByText('Only a second undo can mend the files below.')).toBeVisible();
  await mend.check();
  await press(page, 'Undo these changes');
  await expect(page.getByText('The undo is finished.')).toBeVisible();
  expect(String(await ana.get('personal-files/new.txt'))).toBe('good');
});

test('a token is muted and unmuted @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await ana.call('POST', '/a/auth/token/personal', { Label: 'Mirror' });
  await signIn(page, ana, '/me/tokens');
  await chooseAction(page, 'Mirror', 'Don’t report mass changes');
  await expect(page.getByText('Mass changes aren’t reported.')).toBeVisible();
  await chooseAction(page, 'Mirror', 'Report mass changes');
  await expect(page.getByText('Mass changes aren’t reported.')).toBeHidden();
});

test.describe('after rclone has scrambled 1,000 files @long', () => {
  useOwnCluster(3);

  test('one undo brings them back, though its node dies', async ({
    page,
    admin,
    cluster,
    request,
  }) => {
    test.setTimeout(1_800_000);
    const ana = await admin.createUser('Ana');
    const bob = await admin.createUser('Bob');
    await bob.mkdir('personal-files/piers');
    const cell = await createCell(bob, ['personal-files/piers'], ana);
    const healthy = await rcloneOf(ana, cluster.nodes[0].api, 'Desktop');
    const infected = await rcloneOf(ana, cluster.nodes[0].api, 'Laptop');
    const places = Object.entries({
      'common-files': 400,
      'personal-files': 300,
      [cell.Slug]: 300,
    }).map(([slug, length]) => ({
      folder: `${slug}/work`,
      files: Object.fromEntries(
        Array.from({ length }, (_, at) => [`${at}.txt`, `text ${at} of ${slug}`]),
      ),
    }));
    for (const { folder, files } of places)
      await healthy('copy', localFolder(Object.entries(files)), `skep:${folder}`);
    const common = places[0];
    await healthy('copy', localFolder([['offer.txt', 'an offer']]), 'skep:common-files/offers');
    const { LinkUrl } = await createLink(ana, 'common-files/offers', ['Preview', 'Download']);
    const download = () => request.get(`${LinkUrl}/download/offer.txt`);
    async function edit(name: string, text: string) {
      await bob.put(`${common.folder}/${name}`, text);
      common.files[name] = text;
    }

    await infected('purge', 'skep:common-files/offers');
    expect((await download()).ok()).toBe(false);
    await edit('1.txt', 'Bob, after the damage began');
    for (const [at, { folder, files }] of places.entries()) {
      const noise = localFolder(Object.keys(files).map((name) => [name, unique('scrambled')]));
      await Promise.all([
        infected('copy', '--ignore-times', noise, `skep:${folder}`),
        edit(`notes-${at}.md`, 'Bob, meanwhile'),
      ]);
      // With a suffix, rclone renames the files that it would otherwise delete.
      await infected(
        'sync',
        '--suffix=.locked',
        '--include=*.txt',
        localFolder([]),
        `skep:${folder}`,
      );
      expect(String(await ana.get(`${folder}/0.txt.locked`))).toContain('scrambled');
    }
    await edit('2.txt.locked', 'Bob, who repaired it by hand');
    delete common.files['2.txt'];

    await signIn(page, ana, '/activity');
    await expect(page.getByText(`${ana.name} deleted or overwrote many files`)).toBeVisible();
    await inspect(page, 'undo-notice');
    await page.getByRole('link', { name: 'Review and undo…' }).click();
    await expect(figure(page, 'Moved back')).toHaveText('999', PATIENT);
    await expect(figure(page, 'Earlier content')).toHaveText('999');
    await inspect(page, 'undo-preview');
    await press(page, 'Revoke token');
    await submit(page, 'Revoke token');
    await expect(infected('lsf', 'skep:common-files')).rejects.toThrow('401');
    await page.getByRole('button', { name: 'Undo these changes' }).click(PATIENT);
    // The notice looks back to before the cell and the link were made.
    await submit(page, 'Restore and share');

    await expect(page).toHaveURL(/job=/);
    const job = new URL(page.url()).searchParams.get('job')!;
    const progress = () => ana.call('GET', `/a/skep/undo/${job}`) as Promise<Schema<'UndoReport'>>;
    const log = async () =>
      ((await admin.call('GET', `/a/skep/jobs/${job}`)) as Schema<'JobDetails'>).Log;
    await waitUntil('the undo has begun', async () => (await progress()).MovedBack > 0);
    const runner = (await log()).find(({ Event }) => Event === 'started')!.Node;
    const victim = cluster.nodes.findIndex(({ id }) => id === Number(runner));
    await cluster.kill(victim);
    await expect(page.getByText('The undo is finished.')).toBeVisible(PATIENT);
    await expect(page.getByRole('list', { name: 'Conflicts' }).getByRole('listitem')).toHaveText([
      /2\.txt.*changed again later/s,
    ]);
    await inspect(page, 'undo-result');
    expect((await log()).map(({ Event }) => Event)).toContain('taken-over');

    await cluster.start(victim);
    for (const { folder, files } of places) {
      const copy = localFolder([]);
      await healthy('copy', `skep:${folder}`, copy);
      const found = readdirSync(copy).map((name) => [name, readFileSync(join(copy, name), 'utf8')]);
      expect(Object.fromEntries(found)).toEqual(files);
    }
    expect(await (await download()).text()).toBe('an offer');
  });
});
