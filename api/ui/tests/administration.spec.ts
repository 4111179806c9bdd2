import { readFileSync } from 'node:fs';
import { folderWith } from './support/files';
import { checkAccessibility, Client, expect, signIn, test, unique } from './support/fixture';
import { chooseAction, fill, goTo, pick, press, submit } from './support/steps';
import { onDisk } from './support/uploads';

test('a new person gets and loses access to a new workspace through their group', async ({
  page,
  admin,
}) => {
  const [group, workspace] = [unique('sales'), unique('offers')];
  const eva = new Client(unique('eva'), 'a password for Eva');
  const read = async () =>
    (await eva.send('PROPFIND', `/dav/${workspace}`, undefined, { depth: '0' })).status;
  await signIn(page, admin, '/admin/roles');
  await press(page, 'New group');
  await submit(page, 'Create group', { Name: group });
  await goTo(page, 'People');
  await press(page, 'New person');
  await page.getByLabel('Group', { exact: true }).selectOption(group);
  await submit(page, 'Create account', { Username: eva.login, Password: eva.password });
  await goTo(page, 'Workspaces');
  await press(page, 'New workspace');
  await submit(page, 'Create workspace', { Name: workspace });
  expect(await read()).toBe(404);

  await chooseAction(page, workspace, 'Access');
  await press(page, 'Set access');
  await pick(page, group);
  await submit(page, 'Save access');
  expect(await read()).toBe(207);
  expect((await eva.send('PUT', `/dav/${workspace}/a.txt`, 'a')).status).toBe(403);

  await press(page.getByRole('listitem').filter({ hasText: group }), 'Remove this entry');
  await submit(page, 'Remove entry');
  expect(await read()).toBe(404);
});

test('access to one of two roots is not shown as access to both @long', async ({ page, admin }) => {
  const [ben, Slug] = [await admin.createUser('Ben'), unique('two-roots')];
  const RootNodes = { a: { Path: `pydiods1/${Slug}-a` }, b: { Path: `pydiods1/${Slug}-b` } };
  const made = await admin.call('PUT', `/a/workspace/${Slug}`, { Label: Slug, RootNodes });
  const row = { RoleID: ben.uuid, WorkspaceID: made.UUID };
  await admin.call('PUT', '/a/acl', { ...row, Action: { Name: 'read', Value: '1' } });
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, Slug, 'Access');
  const entries = page.getByRole('listitem').filter({ hasText: ben.name }).locator('.detail');
  await expect(entries).toHaveCount(1);

  const Action = { Name: 'write', Value: '1' };
  await admin.call('PUT', '/a/acl', { ...row, NodeID: made.RootUUIDs[0], Action });
  await page.reload();
  await chooseAction(page, Slug, 'Access');
  await expect(entries).toHaveCount(2);
  await expect(entries.filter({ hasText: `Can edit: ${Slug}-a` })).toHaveCount(1);
});

test('a folder is blocked for one person, and opened again @long', async ({ page, admin }) => {
  const [ben, folder] = [await admin.createUser('Ben'), `common-files/${unique('salaries')}`];
  await admin.mkdir(folder);
  await admin.put(`${folder}/a.txt`, 'a');
  await signIn(page, admin, '/admin/workspaces');
  await chooseAction(page, 'Common Files', 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Access', { exact: true }).selectOption('deny');
  await submit(page, 'Save access', { 'Only in this folder': folder });
  expect((await ben.send('GET', `/dav/${folder}/a.txt`)).status).toBe(404);
  await press(page.getByRole('listitem').filter({ hasText: folder }), 'Remove this entry');
  await submit(page, 'Remove entry');
  await ben.get(`${folder}/a.txt`);
});

test('a rule is tried, explained and enforced, and cannot lock its author out', async ({
  page,
  admin,
}) => {
  const ben = await admin.createUser('Ben');
  const [path, name] = [`common-files/${unique('plan')}.txt`, unique('Only from the office')];
  await ben.put(path, 'first');
  await signIn(page, admin, '/admin/policies');
  const why = page.getByRole('complementary');
  const draft = page.getByRole('region', { name: 'Draft' });
  await fill(why, { Username: ben.login, Item: path });
  await expect(why.getByRole('status')).toContainText(new RegExp(`Yes.*${ben.login}`, 'i'));

  await press(page, 'New rule');
  await pick(page, ben.name);
  await press(page, 'IP address');
  await submit(page, 'Try rule', { Name: name });
  await expect(draft).toContainText(
    `Block editing for ${ben.name} when the IP address is outside 10.0.0.0/8`,
  );
  await expect(draft).toContainText('Would have blocked 1 of');
  await expect(why.getByRole('status')).toContainText('No.');
  await checkAccessibility(page);
  await ben.put(path, 'a draft blocks nothing');
  await press(page, 'Save rule');
  await expect(draft).toBeHidden();
  expect((await ben.send('PUT', `/dav/${path}`, 'blocked')).status).toBe(403);
  await chooseAction(page, name, 'Delete rule');
  await submit(page, 'Delete rule');
  await ben.put(path, 'allowed again');

  await page.getByRole('tab', { name: 'Sign-in' }).click();
  await press(page, 'New rule');
  await page.getByRole('checkbox', { name: 'Everyone' }).check();
  await submit(page, 'Try rule', { Name: 'Closed' });
  await press(page, 'Save rule');
  await expect(draft.getByRole('alert')).toContainText('sign in');
});

test('the audit log shows new events and exports exactly the filtered ones', async ({
  page,
  admin,
}) => {
  const [ana, name] = [await admin.createUser('Ana'), unique('audited')];
  await admin.put(`common-files/${name}-by-another`, 'a');
  await ana.put(`common-files/${unique('unrelated')}`, 'a');
  await ana.put(`common-files/${name}-1`, 'a');
  await signIn(page, admin, `/admin/audit?user=${ana.login}`);
  await page.getByLabel('Filter by').selectOption('Item');
  await fill(page, { Filter: name });
  await press(page, 'Add filter');
  await expect(page.locator('tbody tr')).toHaveText([/audited.*-1/]);
  await ana.put(`common-files/${name}-2`, 'b');
  await expect(page.locator('tbody tr')).toHaveText([/audited.*-2/, /audited.*-1/]);

  await press(page, 'Export');
  await expect(page.getByRole('dialog')).toContainText('2 events match');
  const download = page.waitForEvent('download');
  await submit(page, 'Export events');
  const lines = readFileSync(await (await download).path(), 'utf8')
    .trim()
    .split('\n')
    .slice(1);
  expect(lines).toEqual([
    expect.stringContaining(`${name}-1`),
    expect.stringContaining(`${name}-2`),
  ]);
});

test('settings are stored, and a join token is shown with its command @long', async ({
  page,
  admin,
}) => {
  const days = (await admin.call('GET', '/a/skep/audit/settings')).Days + 1;
  await signIn(page, admin, '/admin/settings');
  await fill(page, { 'Keep events for (days)': String(days) });
  for (const part of ['sharing', 'sign-in', 'audit', 'archive', 'email']) {
    const stored = page.waitForResponse(
      (response) => response.request().method() === 'PUT' && response.status() < 500,
    );
    await press(page, `Save ${part} settings`);
    expect((await stored).status(), part).toBe(200);
  }
  expect(await admin.call('GET', '/a/skep/audit/settings')).toMatchObject({ Days: days });
  await goTo(page, 'Nodes');
  await press(page, 'Add a node');
  await press(page, 'Create join token');
  await expect(page.getByRole('group', { name: 'Join command' })).toContainText('--token skep1.');
});

test('an account is disabled, and deleted after its cell went to an heir @long', async ({
  page,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const cell = await ana.call('PUT', '/a/share/cell', {
    Room: { Label: 'Legacy' },
    CreateEmptyRoot: true,
  });
  await signIn(page, admin, '/admin/people');
  await fill(page, { 'Filter people': ana.login });
  await expect(page.locator('tbody tr')).toHaveCount(1);
  await chooseAction(page, ana.name, 'Edit');
  await page.getByLabel('Disabled').check();
  await ana.call('PUT', `/a/user/${ana.login}`, {
    Attributes: { 'parameter:core.conf:lang': 'de' },
  });
  await submit(page, 'Save account');
  expect((await ana.send('GET', '/a/skep/start')).status).toBe(401);
  await chooseAction(page, ana.name, 'Delete account');
  await pick(page, ben.name);
  await submit(page, 'Delete account', { [`Type ${ana.login} to confirm`]: ana.login });
  expect((await ben.call('GET', `/a/share/cell/${cell.Uuid}`)).Owner.Login).toBe(ben.login);
});

test('a workspace changes its roots, and access to it follows a policy @long', async ({
  page,
  admin,
}) => {
  const [ben, slug, rule] = [await admin.createUser('Ben'), unique('site'), unique('Office')];
  await signIn(page, admin, '/admin/policies');
  await press(page, 'New rule');
  await page.getByLabel('Access that uses this policy').check();
  await press(page, 'IP address');
  await submit(page, 'Try rule', { Name: rule });
  await press(page, 'Save rule');
  await expect(page.getByRole('region', { name: 'Draft' })).toBeHidden();

  await goTo(page, 'Workspaces');
  await press(page, 'New workspace');
  await page.getByLabel('All colleagues').selectOption('rw');
  await submit(page, 'Create workspace', { Name: slug });
  await chooseAction(page, slug, 'Edit');
  await press(page, 'Add a folder');
  await expect(page.getByRole('dialog')).toContainText('All paths in this workspace will change');
  await submit(page, 'Save workspace', { Folder: `${slug}-2` });
  await ben.put(`${slug}/${slug}-2/a.txt`, 'a');
  await page.reload();
  await chooseAction(page, slug, 'Edit');
  await press(page, `Remove ${slug}`);
  await submit(page, 'Save workspace');
  await ben.put(`${slug}/b.txt`, await ben.get(`${slug}/a.txt`));

  await chooseAction(page, slug, 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Access', { exact: true }).selectOption('rw');
  await page.getByLabel('Limit by a policy').selectOption(rule);
  await submit(page, 'Save access');
  await expect(page.getByRole('complementary')).toContainText(
    `Can edit · Limited by the policy “${rule}”`,
  );
  await checkAccessibility(page);
  await ben.get(`${slug}/a.txt`);
  expect((await ben.send('PUT', `/dav/${slug}/a.txt`, 'b')).status).toBe(403);

  await press(page, 'Set access');
  await pick(page, ben.name);
  await expect(page.getByLabel('Access', { exact: true })).toHaveValue('rw');
  await expect(page.getByLabel('Limit by a policy').locator(':checked')).toHaveText(rule);
  await page.getByLabel('Limit by a policy').selectOption('No policy');
  await submit(page, 'Save access');
  await ben.put(`${slug}/a.txt`, 'b');
});

test('people are created and changed from a CSV file @long', async ({ page, admin }) => {
  const [ben, eva] = [
    await admin.createUser('Ben'),
    new Client(unique('eva'), 'a password for Eva'),
  ];
  await signIn(page, admin, '/admin/people');
  await press(page, 'Import');
  const lines = [
    'username,name,password',
    `${ben.login},"Roth, ""B""",not this one`,
    `${eva.login},Eva,${eva.password}`,
  ];
  const guest = unique('guest');
  await ben.call('PUT', `/a/user/${guest}`, {
    Password: 'a password that Ben knows',
    Attributes: { profile: 'shared' },
  });
  await page.getByLabel('CSV file').setInputFiles(onDisk('taken.csv', `username\r\n${guest}`));
  await expect(page.getByRole('dialog')).toContainText('belongs to an external contact');
  await page.getByLabel('CSV file').setInputFiles(onDisk('people.csv', lines.join('\r\n')));
  await expect(page.getByRole('dialog')).toContainText('creates 1 account and changes 1 account');
  await submit(page, 'Import people');
  expect((await ben.call('GET', '/a/skep/start')).DisplayName).toBe('Roth, "B"');
  expect((await eva.call('GET', '/a/skep/start')).DisplayName).toBe('Eva');
});

test('"Who can do this" agrees with REST and WebDAV in 200 cases @long', async ({
  page,
  admin,
}) => {
  test.slow();
  let seed = 1;
  const draw = <T>(choices: T[]) => choices[(seed = (seed * 48_271) % 0x7fffffff) % choices.length];
  const places = [...'abcde'].flatMap((top) => [top, `${top}/x`, `${top}/x/y`, `${top}/z`]);
  const folder = await folderWith(
    admin,
    Object.fromEntries(places.map((place) => [`${place}/f`, ''])),
  );
  const { Workspaces } = await admin.call('POST', '/a/workspace', {});
  const WorkspaceID = Workspaces.find(({ Slug }: { Slug: string }) => Slug === 'common-files').UUID;
  await signIn(page, admin, '/admin/policies');
  const panel = page.getByRole('complementary');
  const verdicts = new Set<boolean>();

  for (let people = 0; people < 5; people++) {
    const person = await admin.createUser('Person');
    for (let rows = 0; rows < 6; rows++) {
      const { Node } = await admin.call('GET', `/a/tree/stat/${folder}/${draw(places)}`);
      const [Name, Value] = draw([
        ['deny', '1'],
        ['read', '1'],
        ['read', '0'],
      ]);
      await admin.call('PUT', '/a/acl', {
        RoleID: person.uuid,
        WorkspaceID,
        NodeID: Node.Uuid,
        Action: { Name, Value },
      });
    }
    for (const path of places.map((place) => `${folder}/${place}/f`)) {
      await fill(panel, { Username: person.login, Item: path });
      for (const [action, method, body] of [
        ['read', 'GET'],
        ['change', 'PUT', 'new'],
      ]) {
        await panel.getByLabel('Action').selectOption(action);
        const { ok } = await person.send(method, `/dav/${path}`, body);
        const route = body ? 'skep/files' : 'tree/stat';
        expect((await person.send(method, `/a/${route}/${path}`, body)).ok).toBe(ok);
        await expect(panel.locator('[aria-busy=false] b'), `${action} ${path}`).toHaveText(
          ok ? 'Yes.' : 'No.',
        );
        verdicts.add(ok);
      }
    }
  }
  expect(verdicts.size).toBe(2);
});

test('a person’s access and sessions are shown, and one is ended @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const { JWT } = await ana.call('POST', '/a/frontend/session', {
    AuthInfo: { type: 'credentials', login: ana.login, password: ana.password },
  });
  const [open, closed] = [unique('reading'), unique('secret')];
  await signIn(page, admin, '/admin/workspaces');
  for (const [Name, rights] of [
    [open, 'r'],
    [closed, ''],
  ]) {
    await press(page, 'New workspace');
    await page.getByLabel('All colleagues').selectOption(rights);
    await submit(page, 'Create workspace', { Name });
  }
  await goTo(page, 'People');
  await fill(page, { 'Filter people': ana.login });
  await expect(page.locator('tbody tr')).toHaveCount(1);
  await chooseAction(page, ana.name, 'Access and sessions');
  const panel = page.getByRole('complementary', { name: ana.name });
  const accessTo = (label: string) =>
    panel.getByRole('list', { name: 'Access' }).getByRole('listitem').filter({ hasText: label });
  await expect(accessTo(open).locator('.detail')).toHaveText('view and download');
  await expect(accessTo(closed)).toContainText('No access');
  await expect(accessTo('Personal')).toContainText('doesn’t exist yet');
  await expect(accessTo('Common')).toContainText('add, edit and delete');
  await checkAccessibility(page);

  await press(panel, 'Sign out');
  await expect(panel).toContainText('Not signed in anywhere');
  const authorization = `Bearer ${JWT}`;
  expect((await ana.send('GET', '/a/skep/start', undefined, { authorization })).status).toBe(401);
  await accessTo(closed).getByRole('link').click();
  await expect(page.locator('.answer')).toContainText('No.');
});
