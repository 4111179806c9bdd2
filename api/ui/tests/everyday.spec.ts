import { folderWith, names } from './support/files';
import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';
import { goTo, pick, press, say } from './support/steps';

const tagged = (tags: string) => ({
  Metadatas: [{ Namespace: 'usermeta-tags', JsonMeta: JSON.stringify(tags) }],
});

test('search filters by person and tag, and says what is missing @long', async ({
  page,
  admin,
}) => {
  const [word, ben] = [unique('pier').replace('-', ''), await admin.createUser('Ben')];
  const [drawing, notes] = [`${word}.dwg`, `${word}.txt`];
  const folder = await folderWith(admin, { [drawing]: '' });
  await ben.put(`${folder}/${notes}`, '');
  await admin.call('POST', `/a/meta/set/${folder}/${drawing}`, tagged('steel,urgent'));
  await admin.call('POST', `/a/meta/set/${folder}/${notes}`, tagged('steel'));
  await signIn(page, admin, `/search?q=${word}`);
  await expect(page.getByRole('button', { name: 'steel (2)' })).toBeVisible();
  await checkAccessibility(page);
  await press(page, 'Person');
  await page.getByRole('menuitem', { name: `${ben.name} (1)` }).click();
  await expect(names(page)).toHaveText([notes]);
  await press(page, `Saved by ${ben.name}`);
  await page.getByRole('menuitem', { name: 'Remove filter' }).click();
  await press(page, 'urgent (1)');
  await expect(names(page)).toHaveText([drawing]);
  await press(page, 'Person');
  await page.getByRole('menuitem', { name: 'Somebody else' }).click();
  await pick(page, ben.name);
  await expect(page.getByText('Nothing found')).toBeVisible();

  // Three nodes cannot lose the quorum of one group alone, so the answer is changed on its way.
  await page.route('**/a/search/nodes', async (route) => {
    const response = await route.fetch();
    const Silent = [{ Name: 'personal', Workspaces: ['personal-files'] }];
    await route.fulfill({ response, json: { ...(await response.json()), Silent } });
  });
  await page.goto(`/search?q=${word}`);
  await expect(page.locator('.note')).toHaveText(
    /\d of \d+ datasources responded. The datasource personal .* Results from Personal Files are/i,
  );
  await expect(page.getByRole('button', { name: 'steel (2)' })).toBeVisible();
  await page.unrouteAll({ behavior: 'wait' });
});

test('search follows into the past, and the rail marks what is pruned @long', async ({
  page,
  admin,
}) => {
  const word = unique('span').replace('-', '');
  const folder = await folderWith(admin, { [`In/${word}.txt`]: 'then', other: '' });
  const { Now } = await admin.call('GET', `/a/skep/recent/${folder}`);
  await admin.send('DELETE', `/dav/${folder}/In`);
  await admin.put(`${folder}/${word}-new.txt`, '');
  await signIn(page, admin, `/f/${folder}?at=${(Now / 1e6).toFixed(6)}`);
  await expect(names(page)).toHaveText(['In', 'other']);
  await expect(page.locator('.rail .pruned')).toHaveCount(0);
  await page.keyboard.type(`/${word}`);
  await expect(names(page)).toHaveCount(0);
  await page.keyboard.press('Enter');
  await expect(names(page)).toHaveText([`${word}.txt`]);
  await checkAccessibility(page);
  await page.getByRole('row', { name: word }).dblclick();
  await expect(page.getByRole('dialog')).toContainText('then');
  await page.keyboard.press('Escape');
  await press(page, 'Back to now');
  await expect(names(page)).toHaveText([`${word}-new.txt`]);

  const usePolicy = (VersioningPolicyName: string) =>
    admin.call('POST', '/a/config/datasource/pydiods1', { VersioningPolicyName });
  await usePolicy('regular-pruning');
  await page.goto(`/f/common-files?at=${Math.floor(Now / 1e6) - 2 * 86_400}`);
  await expect(page.locator('.rail .pruned')).toBeVisible();
  await expect(page.locator('p', { hasText: 'may not be available' })).toBeVisible();
  await checkAccessibility(page);
  await usePolicy('keep-all');
});

test('a chat is read in all browsers, and tells of changes and members @long', async ({
  page,
  newPage,
  admin,
}) => {
  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const folder = await folderWith(ana, { 'In/a': '', 'Out/b': '' });
  const member = (RoleId: string) => ({ RoleId, Actions: [{ Name: 'read', Value: '1' }] });
  const cell = await ana.call('PUT', '/a/share/cell', {
    Room: {
      Label: 'Piers',
      RootNodes: [{ Path: `${folder}/In` }, { Path: `${folder}/Out` }],
      ACLs: { [ben.uuid]: member(ben.uuid) },
    },
  });
  await signIn(page, ana, `/f/${cell.Slug}/In`);
  await say(page, 'Hello');
  // Only a message that has been stored can be deleted.
  await expect(page.getByRole('button', { name: 'Delete message' })).toBeAttached();
  const cleo = await admin.createUser('Cleo');
  await ana.call('PATCH', `/a/skep/share/cell/${cell.Uuid}/members`, { Add: [member(cleo.uuid)] });
  await ana.put(`${folder}/Out/c`, '');
  await expect(page.getByRole('log').locator('.event, .msg')).toContainText([
    `${ben.name} got access (can view)`,
    'Hello',
    `${cleo.name} got access (can view)`,
    `${ana.name} changed 1 item`,
  ]);
  await checkAccessibility(page);

  const [here, there] = [await newPage(1), await newPage(2)];
  const badge = there.locator('.side').getByRole('link', { name: 'Piers' }).getByRole('img');
  for (const browser of [here, there]) await signIn(browser, ben, '/links');
  await expect(badge).toHaveAccessibleName('1 unread message');
  await goTo(here, 'Piers');
  await expect(badge).toHaveAccessibleName('3 people');
});

test('settings show storage by kind and items watched for reads @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const sizes = { 'a.jpg': 5000, 'b.PNG': 3000, 'c.pdf': 2000, d: 500, 'e.txt': 1000 };
  for (const [name, size] of Object.entries(sizes))
    await ana.put(`personal-files/${name}`, 'x'.repeat(size));
  await ana.send('DELETE', '/dav/personal-files/e.txt');
  const folder = await folderWith(admin, { 'plan.txt': 'one' });
  await signIn(page, ana, `/f/${folder}`);
  await page.getByRole('row', { name: 'plan' }).click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Details' }).click();
  for (const events of ['changes', 'reads']) {
    const saved = page.waitForResponse('**/a/activity/subscribe');
    await press(page, `Watch for ${events}`);
    await saved;
    await expect(page.getByRole('button', { name: `Stop watching for ${events}` })).toBeVisible();
  }
  await checkAccessibility(page);
  await admin.get(`${folder}/plan.txt`);
  await page.getByRole('link', { name: 'Notifications, 1 unread' }).click();
  await expect(page.getByRole('main')).toContainText('opened plan.txt');

  await page.goto('/me/notifications');
  await expect(page.getByRole('main')).toContainText(
    'Changes and comments · Downloads and previews',
  );
  await checkAccessibility(page);
  await page.getByRole('tab', { name: 'Storage' }).click();
  await expect(
    page.getByRole('list', { name: 'Storage by kind' }).getByRole('listitem'),
  ).toHaveText([
    /Pictures\s*2 files\s*8 KB/,
    /PDF\s*1 file\s*2 KB/,
    /Recycle bin\s*1 file\s*1 KB/,
    /Other files\s*1 file\s*500 B/,
  ]);
  await checkAccessibility(page);
  await page.getByRole('link', { name: 'Pictures' }).click();
  await expect(names(page)).toHaveText(['b.PNG', 'a.jpg']);
});
