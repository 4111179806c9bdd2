// Stages the screens that the README shows. `npm run pictures` replaces the pictures with them.
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { Page } from '@playwright/test';
import { button, choose, row } from './support/files';
import { Client, expect, signIn, test } from './support/fixture';
import { useOwnCluster } from './support/own-cluster';

const FOLDER = 'common-files/Harbour bridge';
const DAY_SECONDS = 86_400;
const FILES = [
  { name: 'Bearing schedule.xlsx', kilobytes: 184, days: 1 },
  { name: 'Calculations/Wind loads.xlsx', kilobytes: 1_020, days: 6 },
  { name: 'Deck section 1–50.dwg', kilobytes: 1_800, days: 3 },
  { name: 'Drawings/North pier.dwg', kilobytes: 3_100, days: 8 },
  { name: 'Foundation report rev B.pdf', kilobytes: 580, days: 20 },
  { name: 'Letter to the harbour authority.docx', kilobytes: 48, days: 9 },
  { name: 'Load test, north pier.csv', kilobytes: 210, days: 5 },
  { name: 'Site plan.pdf', kilobytes: 330, days: 40 },
  { name: 'Steel order.xlsx', kilobytes: 96, days: 12 },
  { name: 'Survey raw.zip', kilobytes: 2_400, days: 30 },
  { name: 'Tender/Offer.pdf', kilobytes: 270, days: 60 },
];

useOwnCluster(6);

async function photograph(page: Page, name: string) {
  await page.mouse.move(0, 0);
  const file = `${name}.png`;
  const folder = process.env.SKEP_PICTURES;
  await page.screenshot({ path: folder ? `${folder}/${file}` : test.info().outputPath(file) });
}

async function createColleague(admin: Client, name: string) {
  const login = name.toLowerCase();
  const Password = 'a password for pictures';
  const Attributes = { displayName: name, profile: 'standard' };
  const user = { Login: login, Password, Attributes };
  const { Uuid } = (await admin.call('PUT', `/a/user/${login}`, user)) as { Uuid: string };
  return new Client(login, Password, name, Uuid);
}

async function fillFolders(people: Client[]) {
  const parts = ['', '/Calculations', '/Drawings', '/Tender'].map((part) => FOLDER + part);
  for (const folder of [...parts, 'common-files/Office', 'common-files/Templates'])
    await people[0].mkdir(folder);
  for (const [index, { name, kilobytes, days }] of FILES.entries()) {
    const headers = { 'x-oc-mtime': String(Math.floor(Date.now() / 1000) - days * DAY_SECONDS) };
    const path = encodeURI(`/dav/${FOLDER}/${name}`);
    const author = people[index % people.length];
    const response = await author.send('PUT', path, randomBytes(kilobytes * 1000), headers);
    expect(response.status).toBe(201);
  }
}

function share(owner: Client, Label: string, Path: string, member: Client) {
  const ACLs = { [member.uuid]: { Actions: [{ Name: 'read', Value: '1' }] } };
  return owner.call('PUT', '/a/share/cell', { Room: { Label, RootNodes: [{ Path }], ACLs } });
}

test('a folder has versions and a past @long', async ({ page, admin }) => {
  const ana = await createColleague(admin, 'Ana');
  const ben = await createColleague(admin, 'Ben');
  const chiara = await createColleague(admin, 'Chiara');
  await fillFolders([ana, ben, chiara]);
  await share(ana, 'Bridge team', `${FOLDER}/Drawings`, ben);
  const plan = (author: Client, lines: number) =>
    author.put(`${FOLDER}/Plan.md`, '- Inspect the next pier.\n'.repeat(lines));
  const change = (author: Client, operation: object) =>
    author.call('POST', '/a/tree/batch', { Operations: [operation] });
  const sitePlan = { Path: `${FOLDER}/Site plan.pdf`, Target: `${FOLDER}/Drawings/Site plan.pdf` };
  const earlier = [() => plan(ana, 6), () => plan(chiara, 7), () => plan(ben, 8)];
  const later = [
    () => change(ben, { Type: 'DELETE', Path: `${FOLDER}/Tender`, Recursive: true }),
    () => change(chiara, { Type: 'MOVE', ...sitePlan }),
    () => chiara.put(`${FOLDER}/Foundation report rev C.pdf`, randomBytes(620_000)),
    () => change(chiara, { Type: 'DELETE', Path: `${FOLDER}/Foundation report rev B.pdf` }),
    () => plan(ana, 10),
  ];
  for (const step of [...earlier, ...later]) {
    // The pauses keep the changes apart on the slider.
    await pause(2_000);
    await step();
  }

  await signIn(page, ana, `/f/${FOLDER}`);
  await choose(page, 'Plan.md', 'Versions');
  await expect(page.getByRole('tabpanel').getByRole('listitem')).toHaveCount(4);
  await photograph(page, 'files');

  await page.goto(`/f/${FOLDER}`);
  for (let count = later.length; count > 0; count--) {
    const address = page.url();
    await button(page, 'Previous change').click();
    await expect(page).not.toHaveURL(address);
  }
  await expect(row(page, 'Tender')).toContainText('Deleted by Ben');
  await expect(row(page, 'Site plan.pdf')).toContainText('Moved to Drawings');
  await row(page, 'Tender').getByRole('checkbox').check();
  await photograph(page, 'time-travel');

  const damaged = FILES.map(({ name }) => name).filter((name) => /\.(xlsx|dwg|csv)$/.test(name));
  for (const name of damaged) await ben.put(`${FOLDER}/${name}`, randomBytes(1000));
  await chiara.put(`${FOLDER}/Steel order.xlsx`, randomBytes(97_000));
  await page.goto('/f/common-files');
  await row(page, 'Harbour bridge').click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Undo changes…' }).click();
  await page.getByRole('link', { name: 'Ben' }).click();
  await expect(button(page, 'Undo these changes')).toBeEnabled();
  await photograph(page, 'undo');
});

test('the overview shows a dead node among six @long', async ({ page, admin, cluster }) => {
  await signIn(page, admin, '/admin/overview');
  await expect(page.getByText('6 nodes').first()).toBeVisible();
  await cluster.kill(5);
  await admin.put('common-files/Office/Minutes.pdf', randomBytes(900_000));
  await expect(page.getByRole('article', { name: 'Node n6, offline' })).toBeVisible();
  await expect(page.getByRole('list', { name: 'Warnings' })).toContainText('for repair');
  await photograph(page, 'cluster');
});
