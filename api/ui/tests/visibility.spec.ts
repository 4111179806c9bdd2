// Visibility has its effect, and a change of access names whom it concerns.
import { expect, signIn, test, unique, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell, createTeam } from './support/shares';
import { chooseAction, fill, goTo, pick, press, submit } from './support/steps';

const visibleTo = ({ uuid }: Client) => [
  { Subject: `user:${uuid}`, Action: 'READ', Effect: 'allow' },
];

async function withPlans(admin: Client, name: string) {
  const owner = await admin.createUser(name);
  await owner.mkdir('personal-files/Plans');
  await owner.put('personal-files/Plans/deck.txt', 'deck');
  return owner;
}

test('an owner shares with a visible team, and learns who joins @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const ben = await withPlans(admin, 'Ben');
  const cleo = await admin.createUser('Cleo');
  const team = await createTeam(ana, cleo);
  await ana.call('PUT', `/a/role/${team.uuid}`, { Policies: visibleTo(ben) });
  await signIn(page, ben, '/f/personal-files');
  await chooseAction(page, 'Plans', 'Share…');
  const dialog = page.getByRole('dialog');
  await dialog.locator('input[role=combobox]').fill('Surveyors');
  await page.getByRole('option', { name: `by ${ana.name}` }).click();
  await expect(dialog).toContainText(`In the team Surveyors today: ${cleo.name}.`);
  await expect(dialog).toContainText(`Anybody whom ${ana.name} and the administrators add`);
  await inspect(page, 'foreign-team');
  await submit(page, 'Create cell');
  await expect(page).toHaveURL(/plans-/);
  await cleo.get(`${new URL(page.url()).pathname.replace('/f/', '')}/deck.txt`);

  const dan = await admin.createUser('Dan');
  await ana.call('PATCH', `/a/skep/team/${team.uuid}/members`, { Add: [dan.uuid] });
  await goTo(page, 'Activity');
  await expect(page.getByRole('main')).toContainText(/Dan.* joined a team that has access to/);
});

test('a visible cell is listed, and named for its team @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const ben = await withPlans(admin, 'Ben');
  const team = await createTeam(ana, ben);
  const cell = await createCell(ben, ['personal-files/Plans'], team);
  await ben.call('PUT', '/a/share/policies', { Uuid: cell.Uuid, Policies: visibleTo(ana) });
  await signIn(page, ana);
  await goTo(page, 'All cells');
  const listed = page.getByRole('button', { name: `by ${ben.name}` });
  await expect(listed).toContainText('Piers');
  await inspect(page, 'visible-cells');
  await listed.click();
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('listitem')).toHaveText([/Ben.*Owner/s, /Surveyors/]);
  await expect(dialog).not.toContainText('Plans');
  await inspect(page, 'visible-card');
  await page.keyboard.press('Escape');

  await goTo(page, 'Contacts');
  await page.getByRole('tab', { name: 'Teams' }).click();
  await page.getByText('Surveyors').click();
  await press(page, 'Delete');
  await expect(dialog).toContainText('These cells use it: Piers.');
  await inspect(page, 'team-deletion');
});

test('a rule stays until its grant has lost it in one step @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const [Slug, Uuid] = [unique('offers'), unique('reading')];
  const rule = { effect: 'allow', subjects: [`policy:${Uuid}`], resources: ['acl'] };
  const Policies = [{ ...rule, actions: ['read'], description: Uuid }];
  await admin.call('PUT', '/a/policy', { Uuid, Name: Uuid, ResourceGroup: 'acl', Policies });
  const RootNodes = { a: { Path: `pydiods1/${Slug}` } };
  const { UUID } = (await admin.call('PUT', `/a/workspace/${Slug}`, {
    Label: Slug,
    RootNodes,
  })) as { UUID: string };
  const Actions = [
    { Name: 'read', Value: '1' },
    { Name: 'write', Value: '1' },
    { Name: 'policy', Value: Uuid },
  ];
  await admin.call('PUT', '/a/acl', { RoleID: ben.uuid, WorkspaceID: UUID, Actions });
  await signIn(page, admin, '/admin/policies');
  await chooseAction(page, Uuid, 'Delete rule');
  const dialog = page.getByRole('dialog');
  await press(dialog, 'Delete rule');
  await expect(dialog.getByRole('alert')).toContainText(`${ben.name} (${Slug})`);
  await inspect(page, 'rule-in-use');

  await page.goto('/admin/workspaces');
  await chooseAction(page, Slug, 'Access');
  await press(page, 'Set access');
  await pick(page, ben.name);
  await page.getByLabel('Limit by a policy').selectOption('No policy');
  let changes = 0;
  page.on('request', (it) => (it.method() === 'PUT' || it.url().includes('bulk')) && changes++);
  await submit(page, 'Save access');
  expect(changes).toBe(1);
  await admin.call('DELETE', `/a/policy/${Uuid}`);
  await ben.put(`${Slug}/a.txt`, 'a');
});

test('a hand-over names the restrictions of the heir @long', async ({ page, admin }) => {
  const ana = await withPlans(admin, 'Ana');
  const heir = await admin.createUser('Cleo');
  await createCell(ana, ['personal-files/Plans'], await admin.createUser('Ben'));
  const NodeMetaName = { type: 'StringMatchCondition', jsonOptions: '{"matches":"pdf$"}' };
  const rule = { effect: 'deny', subjects: [`user:${heir.login}`], resources: ['acl'] };
  const { Uuid } = (await admin.call('PUT', '/a/policy', {
    Name: 'No PDFs',
    ResourceGroup: 'acl',
    Policies: [{ ...rule, actions: ['read'], conditions: { NodeMetaName } }],
  })) as { Uuid: string };
  await signIn(page, admin, '/admin/people');
  await fill(page, { 'Filter people': ana.login });
  await chooseAction(page, ana.name, 'Delete account');
  await pick(page, heir.name);
  await expect(page.getByRole('dialog')).toContainText(`that ${ana.name} doesn’t have: No PDFs.`);
  await inspect(page, 'restricted-heir');
  await admin.call('DELETE', `/a/policy/${Uuid}`);
});
