// The audit log, activities, "Recent", totals and mentions say what has happened.
import type { Page } from '@playwright/test';
import type { Activity } from '../src/activity/groups';
import { button, folderWith, names } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { inspect } from './support/inspect';
import { createCell } from './support/shares';
import { fill, press, say } from './support/steps';

const lines = (page: Page) => page.locator('tbody tr');

async function filterBy(page: Page, field: string, value: string) {
  await page.getByLabel('Filter by').selectOption({ label: field });
  if (field === 'Action') await page.getByLabel('Action').selectOption({ label: value });
  else await fill(page, { Filter: value });
  await press(page, 'Add filter');
  await expect(button(page, `Remove ${field}: ${value}`)).toBeVisible();
}

test('the audit log finds shown words, and keeps its filters @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const displayName = unique('Johanna Oberhauser-Lindqvist');
  await ana.call('PUT', `/a/user/${ana.login}`, { Attributes: { displayName } });
  const folder = await folderWith(admin, { 'minutes.txt': 'x' });
  await ana.send('DELETE', `/dav/${folder}`);
  await signIn(page, admin, '/admin/audit');
  await filterBy(page, 'Text', displayName);
  await expect(lines(page).filter({ hasText: folder.split('/')[1] })).toHaveCount(1);
  await inspect(page, 'audit-text');
  await filterBy(page, 'Action', 'Delete');
  await expect(lines(page)).toHaveText([new RegExp(`${displayName}\\s*Delete`)]);
  await inspect(page, 'audit-action');
  await page.reload();
  await expect(button(page, 'Remove Action: Delete')).toBeVisible();
  await expect(lines(page)).toHaveCount(1);

  await page.goto('/admin/audit');
  await filterBy(page, 'Item', `${folder}/minutes.txt`);
  await expect(lines(page)).toHaveText([new RegExp(`${displayName}\\s*Delete`), /Write file/]);
  for (const width of [320, 390, 660, 768]) {
    await page.setViewportSize({ width, height: 800 });
    const cells = await lines(page)
      .first()
      .locator('td:visible')
      .evaluateAll((all) => all.map((cell) => cell.getBoundingClientRect().toJSON() as DOMRect));
    await page.screenshot({ path: test.info().outputPath(`audit-${width}.png`) });
    expect.soft(cells[3].width, `the item at ${width} px`).toBeGreaterThan(120);
    expect.soft(cells[1].right, `the person at ${width} px`).toBeLessThanOrEqual(cells[2].left + 1);
  }
});

test('“Recent” begins with an upload that has an old date @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  const [today, scan] = [unique('today'), unique('scan')];
  await ana.put(`personal-files/${today}`, 'x');
  await ana.send('PUT', `/dav/personal-files/${scan}`, 'x', { 'x-oc-mtime': '1000000000' });
  await signIn(page, ana, '/recent');
  await expect(names(page).filter({ hasText: new RegExp(`${today}|${scan}`) })).toHaveText([
    scan,
    today,
  ]);
});

test('a rule on files is named, and withholds the usage @long', async ({
  page,
  newPage,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  await ana.put('personal-files/tax.pdf', 'some bytes');
  await signIn(page, ana, '/f/personal-files');
  await expect(page.locator('.side')).toContainText('10 B used');
  const Uuid = unique('no-pdf');
  const isPdf = { type: 'StringMatchCondition', jsonOptions: '{"matches": "pdf"}' };
  const rule = { id: 'rule', effect: 'deny', resources: ['acl'], actions: ['read'] };
  const Policies = [
    { ...rule, subjects: [`user:${ana.login}`], conditions: { NodeMetaExtension: isPdf } },
  ];
  await admin.call('PUT', '/a/policy', { Uuid, ResourceGroup: 'acl', Policies });
  await ana.put('personal-files/open.txt', 'x');
  await page.reload();
  await expect(names(page)).toHaveText(['open.txt']);
  await page.waitForLoadState('networkidle');
  await expect(page.locator('.side')).not.toContainText('used');
  await inspect(page, 'withheld');

  const admins = await newPage(0);
  await signIn(admins, admin, `/admin/policies?user=${ana.login}&path=personal-files/tax.pdf`);
  await expect(admins.locator('.why')).toContainText(`Under the rule ${Uuid}/rule`);
  await inspect(admins, 'rule-named');
  await admin.call('DELETE', `/a/policy/${Uuid}`);
});

test('a chat marks only the mentions that notify @long', async ({ page, admin }) => {
  const [ana, dan] = [await admin.createUser('Ana'), await admin.createUser('Dan')];
  const cell = await createCell(ana, [await folderWith(ana)], dan);
  await signIn(page, ana, `/f/${cell.Slug}`);
  const text = `@nobody, see https://example.org/@${dan.login} (@${dan.login})!`;
  await say(page, text);
  const message = page.locator('.msg:not(.soft) p.anywhere');
  await expect(message.locator('.mention')).toHaveText([`@${dan.login}`]);
  await expect(message).toHaveText(text);
  await inspect(page, 'mention');
  const { items } = (await dan.call('POST', '/a/activity/stream', {})) as { items: Activity[] };
  expect(items.filter(({ type }) => type === 'Mention')).toHaveLength(1);
});
