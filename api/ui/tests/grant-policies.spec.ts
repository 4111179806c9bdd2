import type { Page } from '@playwright/test';
import { checkAccessibility, type Client, expect, signIn, test, unique } from './support/fixture';
import { chooseAction, fill, pick, press, submit } from './support/steps';

test.use({ timezoneId: 'America/Los_Angeles' });

/** Opens the access to a new workspace, which is closed to all colleagues. */
async function openAccess(page: Page, admin: Client) {
  const slug = unique('offers');
  await signIn(page, admin, '/admin/workspaces');
  await press(page, 'New workspace');
  await submit(page, 'Create workspace', { Name: slug });
  await chooseAction(page, slug, 'Access');
  return slug;
}

async function limit(page: Page, who: Client, policy: string) {
  await press(page, 'Set access');
  await pick(page, who.name);
  await page.getByLabel('Limit by a policy').selectOption(policy);
}

/** Returns for each time whether the server would let somebody read the workspace. */
const readsAt = (admin: Client, who: Client, Path: string, times: string[]) =>
  Promise.all(
    times.map(async (Time) => {
      const asked = { Path, UserLogin: who.login, Time };
      const found = (await admin.call('POST', '/a/skep/rights', asked)) as { Rights: string[] };
      return found.Rights.includes('read');
    }),
  );

async function hasOwnPolicy(admin: Client, who: Client) {
  const all = (await admin.call('POST', '/a/policy', {})) as { PolicyGroups: { Uuid: string }[] };
  return all.PolicyGroups.some(({ Uuid }) => Uuid.endsWith(who.uuid));
}

test('access ends when the chosen day is over, and its row shows that', async ({ page, admin }) => {
  const [ben, eva] = [await admin.createUser('Ben'), await admin.createUser('Eva')];
  const slug = await openAccess(page, admin);
  const row = page.getByRole('listitem').filter({ hasText: ben.name });
  await limit(page, ben, 'No access after a date…');
  await press(page, 'Save access');
  await expect(page.getByLabel('Last day').and(page.locator(':invalid'))).toBeVisible();
  await checkAccessibility(page);
  await submit(page, 'Save access', { 'Last day': '2060-07-31' });
  await expect(row).toContainText('the time is before 31 Jul 2060, 23:59');
  const times = ['2060-07-31T23:59:00-07:00', '2060-08-01T00:00:00-07:00'];
  expect(await readsAt(admin, ben, slug, times)).toEqual([true, false]);

  // A later day for Ben leaves Eva's as it is.
  await limit(page, eva, 'No access after a date…');
  await submit(page, 'Save access', { 'Last day': '2060-07-31' });
  await limit(page, ben, 'No access after a date (as now)');
  await expect(page.getByRole('dialog')).toContainText('31 Jul 2060');
  await page.getByLabel('Limit by a policy').selectOption('No access after a date…');
  await submit(page, 'Save access', { 'Last day': '2060-08-01' });
  await expect(row).toContainText('1 Aug 2060');
  expect(await readsAt(admin, ben, slug, times)).toEqual([true, true]);
  expect(await readsAt(admin, eva, slug, times)).toEqual([true, false]);

  await press(row, 'Remove this entry');
  await submit(page, 'Remove entry');
  await limit(page, eva, 'No policy');
  await submit(page, 'Save access');
  expect([await hasOwnPolicy(admin, ben), await hasOwnPolicy(admin, eva)]).toEqual([false, false]);
});

test('a period and office hours are asked for too @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const slug = await openAccess(page, admin);
  const row = page.getByRole('listitem').filter({ hasText: ben.name });
  await limit(page, ben, 'Only within a period…');
  await expect(page.getByLabel('Limit by a policy')).not.toContainText('Example');
  // Summer time begins in this period.
  await submit(page, 'Save access', { 'First day': '2060-03-01', 'Last day': '2060-03-31' });
  await expect(row).toContainText(/1 Mar 2060, 0?0:00 – 31 Mar 2060, 23:59/);
  const days = ['03-01T07:59', '03-01T08:00', '04-01T06:59', '04-01T07:00'];
  const moments = days.map((day) => `2060-${day}:00Z`);
  expect(await readsAt(admin, ben, slug, moments)).toEqual([false, true, true, false]);

  await limit(page, ben, 'Only in office hours…');
  await fill(page.getByRole('dialog'), { From: '07:00', Until: '15:00' });
  await submit(page, 'Save access');
  await expect(row).toContainText('Monday to Friday, 07:00–15:00 (America/Los_Angeles)');
  const monday = ['06:59', '07:00', '15:00'].map((time) => `2060-03-01T${time}:00-08:00`);
  expect(await readsAt(admin, ben, slug, monday)).toEqual([false, true, false]);
});

test('access that names an example shows its values @long', async ({ page, admin }) => {
  const ben = await admin.createUser('Ben');
  const slug = await openAccess(page, admin);
  await limit(page, ben, 'Only from the server itself');
  await submit(page, 'Save access');
  // Only an earlier release could give these examples to somebody.
  for (const [example, values] of [
    ['no-access-after-acl-policy', /Blocks .* after 31 Dec 2030, 16:00/],
    ['office-hours-access-acl-policy', /Allows .* Monday to Friday, 09:00–18:30 \(UTC\)/],
  ] as const) {
    await page.route('**/a/acl', async (route) => {
      const response = await route.fetch();
      const body = (await response.text()).replaceAll('no-external-access-acl-policy', example);
      await route.fulfill({ response, body });
    });
    await page.reload();
    await chooseAction(page, slug, 'Access');
    await expect(page.getByRole('listitem').filter({ hasText: ben.name })).toContainText(values);
    await page.unrouteAll({ behavior: 'wait' });
  }
});
