// The organisation's own fields: defined in the console, filled in and searched in the page.
import type { Page } from '@playwright/test';
import { choose, folderWith, names } from './support/files';
import { expect, signIn, test, unique, type Client } from './support/fixture';
import { inspect } from './support/inspect';
import { chooseAction, fill, press, submit } from './support/steps';

const PATH = '/a/user-meta/namespace';

async function ownFields(admin: Client) {
  const listed = (await admin.call('GET', PATH)) as {
    Namespaces: {
      Namespace: string;
      Label: string;
      Policies: object[];
      PoliciesContextEditable: boolean;
    }[];
  };
  return listed.Namespaces.filter((field) => field.PoliciesContextEditable);
}

test.afterEach(async ({ admin }) => {
  const Namespaces = await ownFields(admin);
  if (Namespaces.length) await admin.call('PUT', PATH, { Operation: 'DELETE', Namespaces });
});

const rule = (Action: string, Subject: string) => ({ Action, Subject, Effect: 'allow' });

/** Defines a field as a program would. Its label is its name in the API, without the prefix. */
const define = (admin: Client, Label: string, definition: object, rules?: object[]) =>
  admin.call('PUT', PATH, {
    Namespaces: [
      {
        Namespace: `usermeta-${Label}`,
        Label,
        Indexable: true,
        JsonDefinition: JSON.stringify(definition),
        Policies: rules ?? [rule('READ', '*'), rule('WRITE', '*')],
      },
    ],
  });

const store = (who: Client, path: string, values: Record<string, unknown>) =>
  who.call('POST', `/a/meta/set/${path}`, {
    Metadatas: Object.entries(values).map(([name, value]) => ({
      Namespace: `usermeta-${name}`,
      JsonMeta: JSON.stringify(value),
    })),
  });

const shown = (page: Page) => page.getByRole('region', { name: 'Fields' });

test('a field is defined, filled in and searched @long', async ({ page, admin }) => {
  const label = unique('<b>Kundin');
  const value = '<i>Müller</i> & Söhne';
  const folder = await folderWith(admin, { 'offer.txt': '', 'other.txt': '' });
  await signIn(page, admin, '/admin/fields');
  await press(page, 'New field');
  await submit(page, 'Create field', { Name: label });
  await page.goto(`/f/${folder}`);
  await choose(page, 'offer.txt', 'Details and tags');
  await press(page, 'Edit fields');
  await submit(page, 'Save fields', { [label]: value });
  await expect(shown(page).getByRole('term')).toHaveText(label);
  await shown(page).getByRole('link', { name: value }).click();
  await expect(names(page)).toHaveText(['offer.txt']);
  const words = page.getByRole('textbox', { name: label });
  await words.fill('meier');
  await expect(page.getByText('Nothing found')).toBeVisible();
  await words.fill('sohne muller');
  await expect(names(page)).toHaveText(['offer.txt']);
});

test('the console renames choices, orders and removes fields @long', async ({ page, admin }) => {
  const folder = await folderWith(admin, { 'a.txt': '' });
  const status = unique('status');
  const own = [rule('READ', '*'), rule('WRITE', `user:${admin.login}`)];
  await define(admin, 'legacy', { type: 'choice', data: 'low|Low,high|High' }, own);
  const [{ Policies }] = await ownFields(admin);
  await signIn(page, admin, '/admin/fields');
  await press(page, 'New field');
  await page.getByLabel('Type', { exact: true }).selectOption('Choice from a list');
  await press(page, 'Add a choice');
  await fill(page.getByRole('dialog'), { Name: status, 'Choice 1': 'Draft', 'Choice 2': 'Final' });
  await inspect(page, 'new-field');
  await submit(page, 'Create field');
  const name = (await ownFields(admin))[1].Namespace.replace('usermeta-', '');
  await store(admin, `${folder}/a.txt`, { [name]: 'Final', legacy: 'high' });

  await chooseAction(page, status, 'Edit');
  await submit(page, 'Save field', { 'Choice 2': 'Approved' });
  await chooseAction(page, 'legacy', 'Edit');
  await expect(page.getByRole('dialog')).toContainText('A program has set');
  await submit(page, 'Save field', { Name: 'Priority' });
  expect((await ownFields(admin))[0]).toMatchObject({ Label: 'Priority', Policies });
  await page.reload();
  await chooseAction(page, status, 'Move up');
  await expect(page.locator('tbody .row-link')).toHaveText([status, 'Priority']);
  await inspect(page, 'fields');
  await page.goto(`/f/${folder}`);
  await choose(page, 'a.txt', 'Details and tags');
  await expect(shown(page).getByRole('definition')).toHaveText(['Approved', 'High']);

  await page.goto('/admin/fields');
  await chooseAction(page, status, 'Remove field');
  await submit(page, 'Remove field');
  await expect(page.locator('tbody .row-link')).toHaveText(['Priority']);
  await press(page, 'New field');
  await submit(page, 'Create field', { Name: status });
  await page.goto(`/f/${folder}`);
  await choose(page, 'a.txt', 'Details and tags');
  await expect(shown(page).getByRole('definition')).toHaveText(['High']);
});

test('every type is shown, edited and searched, as far as rules allow @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const word = unique('hive').replace('-', '');
  const folder = await folderWith(admin, { [`${word}.txt`]: '', 'b.pdf': '' });
  const types = {
    amount: 'integer',
    due: 'date',
    notes: 'textarea',
    paid: 'boolean',
    stars: 'stars_rate',
    topics: 'tags',
  };
  for (const [name, type] of Object.entries(types)) await define(admin, name, { type });
  await define(admin, 'fixed', { type: 'string' }, [
    rule('READ', '*'),
    rule('WRITE', 'profile:admin'),
  ]);
  await define(admin, 'secret', { type: 'string' }, [rule('ANY', 'profile:admin')]);
  const foreign = { amount: '12', due: 1_800_000_000, stars: '4', topics: ['bees', 'wax'] };
  await store(admin, `${folder}/b.pdf`, { ...foreign, fixed: 'by the book', secret: 'hush' });

  await signIn(page, ana, `/f/${folder}`);
  await choose(page, 'b.pdf', 'Details and tags');
  const values = shown(page).getByRole('definition');
  await expect(values).toHaveText([
    '12',
    '15 Jan 2027',
    'by the book',
    '4 of 5 stars',
    'bees, wax',
  ]);
  await inspect(page, 'values');
  await press(page, 'Edit fields');
  await expect(page.getByRole('dialog').locator('label')).toHaveText(Object.keys(types));
  await inspect(page, 'edit-fields');
  await store(admin, `${folder}/b.pdf`, { stars: 2 });
  await submit(page, 'Save fields', { topics: '' });
  await expect(values).toHaveText(['12', '15 Jan 2027', 'by the book', '2 of 5 stars']);

  await choose(page, `${word}.txt`, 'Details and tags');
  await expect(values).toHaveText([]);
  await press(page, 'Edit fields');
  await page.getByRole('dialog').getByLabel('paid').selectOption('No');
  await submit(page, 'Save fields', {
    amount: '9007199254740993',
    due: '2027-03-01',
    notes: 'a\nb',
  });
  await expect(values).toHaveText(['9007199254740993', '1 Mar 2027', 'a b', 'No']);

  const searches = {
    'usermeta-amount=10..': ['b.pdf', `${word}.txt`],
    'usermeta-amount=..9007199254740992': ['b.pdf'],
    'usermeta-due=2027-01-15': ['b.pdf'],
    'usermeta-due=*&usermeta-paid=false': [`${word}.txt`],
    'usermeta-due=*&kind=pdf': ['b.pdf'],
    [`usermeta-due=*&q=${word}`]: [`${word}.txt`],
  };
  for (const [query, found] of Object.entries(searches)) {
    await page.goto(`/search?in=${folder}&${query}`);
    await expect(names(page), query).toHaveText(found);
  }
  await page.goto(`/search?in=${folder}`);
  await page.getByLabel('Field', { exact: true }).selectOption('due');
  await expect(names(page)).toHaveCount(2);
  await page.getByLabel('due from').fill('2027-02-01');
  await expect(names(page)).toHaveText([`${word}.txt`]);
  await page.getByLabel('Field', { exact: true }).selectOption('paid');
  await inspect(page, 'search');
  await press(page, 'Remove paid');
  await page.getByLabel('due up to').fill('2027-02-28');
  await expect(page.getByText('Nothing found')).toBeVisible();

  const cell = (await ana.call('PUT', '/a/share/cell', {
    Room: { Label: unique('Cell'), RootNodes: [{ Path: folder }] },
  })) as { Slug: string };
  await page.goto(`/search?in=${cell.Slug}&usermeta-stars=2`);
  await expect(names(page)).toHaveText(['b.pdf']);
});
