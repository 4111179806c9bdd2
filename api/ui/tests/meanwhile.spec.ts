// Somebody else changes a folder or a record while the page holds an older view of it.

import { randomBytes, randomUUID } from 'node:crypto';
import type { Page } from '@playwright/test';
import { folderWith, replaceFolder } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { chooseAction, fill, goTo, pick, press, submit } from './support/steps';
import { onDisk, TWO_PARTS, upload, uploadFirstPart } from './support/uploads';

async function expectRefusal(page: Page, action: string) {
  await press(page.getByRole('dialog'), action);
  await expect(page.getByRole('alert')).toContainText('changed this meanwhile');
  await press(page, 'Cancel');
}

test('a file that is chosen again avoids a namesake of its folder @long', async ({
  page,
  admin,
}) => {
  const [folder, file] = [await folderWith(admin), onDisk('big', randomBytes(TWO_PARTS))];
  await signIn(page, admin, `/f/${folder}`);
  await uploadFirstPart(page, file);
  await press(page, 'Pause all');
  await replaceFolder(admin, folder);
  page.on('dialog', (question) => question.accept());
  await page.reload();
  await upload(page, file, 'Choose it again');
  await expect(page.getByText('1 failed')).toBeVisible();
  expect((await admin.send('GET', `/a/tree/stat/${folder}/big`)).status).toBe(404);
});

test('a folder that moves while files are chosen is not recreated @long', async ({
  page,
  admin,
}) => {
  const Path = await folderWith(admin);
  await signIn(page, admin, `/f/${Path}`);
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(page, 'Upload')]);
  await admin.call('POST', '/a/tree/batch', {
    Operations: [{ Type: 'MOVE', Path, Target: `${Path} 2` }],
  });
  await chooser.setFiles(onDisk('small', 'text'));
  await expect(page.getByText('1 failed')).toBeVisible();
  expect((await admin.send('GET', `/a/tree/stat/${Path}`)).status).toBe(404);
});

test('a link keeps the recipients and viewers that others chose @long', async ({ page, admin }) => {
  const [ana, ben, cem] = await Promise.all(
    ['Ana', 'Ben', 'Cem'].map((name) => admin.createUser(name)),
  );
  const save = (ShareLink: object) => ana.call('PUT', '/a/share/link', { ShareLink });
  const link = await save({
    Label: 'Offer',
    RootNodes: [{ Path: await folderWith(ana) }],
    Permissions: ['Preview'],
    TargetUsers: { Eva: {}, Femi: {}, Gus: {} },
  });
  const read = () => ana.call('GET', `/a/share/link/${link.Uuid}`);
  await signIn(page, ana, '/links');
  await chooseAction(page, 'Offer', 'Edit link');
  await save({ ...link, TargetUsers: { Eva: {}, Femi: {}, Ida: {} } });
  await page.getByText('Layout, recipients').click();
  await page.getByRole('textbox', { name: 'Recipients' }).fill('Femi\nGus\nHana');
  await press(page, 'Save link');
  await submit(page, 'Done');
  expect(Object.keys((await read()).TargetUsers).sort()).toEqual(['Femi', 'Hana', 'Ida']);

  const showTo = (...more: object[]) =>
    ana.call('PUT', '/a/share/policies', {
      Uuid: link.Uuid,
      Policies: [...link.Policies, ...more],
    });
  await showTo({ Subject: `user:${ben.uuid}`, Action: 'READ', Effect: 'allow' });
  await page.reload();
  await chooseAction(page, 'Offer', 'Visibility');
  await expect(page.getByRole('dialog')).toContainText(ben.name);
  await showTo();
  await pick(page, cem.name);
  await submit(page, 'Save visibility');
  const seenBy = async (who: typeof ana) =>
    (await who.send('GET', `/a/share/link/${link.Uuid}`)).ok;
  expect([await seenBy(ben), await seenBy(cem)]).toEqual([false, true]);
});

test('a cell does not get back a file that was taken out elsewhere @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const folder = await folderWith(ana, { a: '', b: '', c: '', d: '' });
  const roots = (names: string) => [...names].map((name) => ({ Path: `${folder}/${name}` }));
  const save = (Room: object) => ana.call('PUT', '/a/share/cell', { Room });
  const { Uuid, Slug } = await save({ Label: 'Deck', RootNodes: roots('abc') });
  await signIn(page, ana, `/f/${Slug}`);
  await press(page, 'Invite');
  await press(page, 'Remove a');
  await save({ Uuid, Description: 'Only drawings', RootNodes: roots('acd') });
  await submit(page, 'Save cell');
  expect(await ana.call('GET', `/a/share/cell/${Uuid}`)).toMatchObject({
    Description: 'Only drawings',
    RootNodes: [{ Path: expect.stringMatching(/\/c$/) }, { Path: expect.stringMatching(/\/d$/) }],
  });
});

test('a cell is saved in one step, and keeps out a removed member @long', async ({
  page,
  admin,
}) => {
  const [ana, ben, cem] = await Promise.all(
    ['Ana', 'Ben', 'Cem'].map((name) => admin.createUser(name)),
  );
  const folder = await folderWith(ana, { pay: '', plan: '' });
  const Actions = ['read', 'write'].map((Name) => ({ Name, Value: '1' }));
  const { Uuid, Slug } = await ana.call('PUT', '/a/share/cell', {
    Room: {
      Label: 'Deck',
      RootNodes: ['pay', 'plan'].map((name) => ({ Path: `${folder}/${name}` })),
      ACLs: { [ben.uuid]: { RoleId: ben.uuid, Actions } },
    },
  });
  const sees = async (who: typeof ana, name: string) =>
    (await who.send('GET', `/a/tree/stat/${Slug}/${name}`)).ok;
  await signIn(page, ana, `/f/${Slug}`);
  await press(page, 'Invite');
  await press(page, 'Remove pay');
  await pick(page, cem.name);
  await page.route('**/a/share/cell', (route) => route.fulfill({ status: 400 }), { times: 1 });
  await press(page.getByRole('dialog'), 'Save cell');
  await expect(page.getByRole('alert')).toBeVisible();
  expect(await sees(cem, 'pay')).toBe(false);
  await submit(page, 'Save cell');
  const seen = [sees(cem, 'pay'), sees(cem, 'plan'), sees(ben, 'plan')];
  expect(await Promise.all(seen)).toEqual([false, true, true]);

  await page.reload();
  await press(page, 'Invite');
  await page.getByLabel(`Access of ${ben.name}`).selectOption({ label: 'Can view' });
  await ana.call('PATCH', `/a/skep/share/cell/${Uuid}/members`, { Remove: [ben.uuid] });
  await expectRefusal(page, 'Save cell');
  expect(await sees(ben, 'plan')).toBe(false);
});

test('the console refuses to overwrite a record that has changed @long', async ({
  page,
  admin,
}) => {
  const [name, id, ben] = [unique('shared'), randomUUID(), await admin.createUser('Ben')];
  const role = (AutoApplies: string[]) =>
    admin.call('PUT', `/a/role/${id}`, { Label: name, AutoApplies });
  const workspace = (DEFAULT_RIGHTS: string) =>
    admin.call('PUT', `/a/workspace/${name}`, {
      Label: name,
      RootNodes: { 0: { Path: `${datasource}/${name}` } },
      Attributes: JSON.stringify({ DEFAULT_RIGHTS }),
    });
  const versioning = (MaxNumber: number) =>
    admin.call('POST', `/a/config/versioning/${name}`, {
      Name: name,
      KeepPeriods: [{ IntervalStart: '0', MaxNumber }],
    });
  const rules = (...ids: string[]) =>
    admin.call('PUT', '/a/policy', {
      Uuid: id,
      Name: name,
      ResourceGroup: 'acl',
      Policies: ids.map((id) => ({
        id,
        description: `${name} ${id}`,
        effect: 'deny',
        subjects: [`user:${ben.login}`],
        actions: ['write'],
        resources: ['acl'],
      })),
    });
  const datasource = (await admin.call('GET', '/a/skep/status')).datasources[0].name;
  await role(['shared']);
  await workspace('rw');
  await versioning(1);
  await rules('a', 'b');

  await signIn(page, admin, '/admin/roles');
  await chooseAction(page, name, 'Edit');
  await submit(page, 'Save role');
  for (const [screen, action, change] of [
    ['roles', 'Save role', () => role([])],
    ['workspaces', 'Save workspace', () => workspace('')],
    ['versioning', 'Save policy', () => versioning(5)],
  ] as const) {
    await page.goto(`/admin/${screen}`);
    await chooseAction(page, name, 'Edit');
    await change();
    await expectRefusal(page, action);
  }

  await goTo(page, 'People');
  await fill(page, { 'Filter people': ben.login });
  await chooseAction(page, ben.name, 'Edit');
  await page.getByRole('checkbox', { name }).check();
  const other = await admin.call('PUT', `/a/role/${randomUUID()}`, { Label: unique('other') });
  await admin.call('PUT', `/a/user/roles/${ben.login}`, { Roles: [{ Uuid: other.Uuid }] });
  await expectRefusal(page, 'Save account');

  await page.goto('/admin/policies');
  await chooseAction(page, `${name} a`, 'Delete rule');
  await rules('a', 'b', 'c');
  await expectRefusal(page, 'Delete rule');
  await chooseAction(page, `${name} a`, 'Edit');
  await submit(page, 'Try rule');
  await rules('a');
  await press(page, 'Save rule');
  await expect(page.getByRole('alert')).toContainText('changed this meanwhile');
  await admin.call('DELETE', `/a/policy/${id}`);
  await press(page, 'Discard');

  await goTo(page, 'Settings');
  const audit = await admin.call('GET', '/a/skep/audit/settings');
  await fill(page, { 'Keep events for (days)': String(audit.Days + 2) });
  await admin.call('PUT', '/a/skep/audit/settings', { ...audit, Days: audit.Days + 1 });
  await press(page, 'Save audit settings');
  await expect(page.getByRole('alert')).toContainText('changed this meanwhile');
});
