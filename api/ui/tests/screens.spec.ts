// Opens every screen besides the files, and the dialogs that its buttons open.
import type { Page } from '@playwright/test';
import { checkAccessibility, expect, signIn, test } from './support/fixture';

const SCREENS: Record<string, string[]> = {
  '/links': [],
  '/contacts': ['New team', 'New external contact'],
  '/activity': [],
  '/me/profile': ['Edit profile'],
  '/me/security': ['Change password', 'Add authenticator app'],
  '/me/tokens': ['New token'],
  '/me/sessions': [],
  '/admin/overview': [],
  '/admin/nodes': ['Add a node'],
  '/admin/groups': [],
  '/admin/datasources': ['New datasource'],
  '/admin/versioning': ['New policy'],
  '/admin/workspaces': ['New workspace'],
  '/admin/people': ['New person'],
  '/admin/roles': ['New group', 'New role'],
  '/admin/policies': ['New rule'],
  '/admin/audit': ['Export'],
  '/admin/jobs': [],
  '/admin/services': [],
  '/admin/settings': [],
};

async function expectLoaded(page: Page) {
  await expect(page.locator('h1')).toBeVisible();
  await expect(page.locator('.bone')).toHaveCount(0);
  await expect(page.getByRole('alert')).toHaveText([]);
}

test('every screen of the console loads', async ({ page, admin }) => {
  await signIn(page, admin, '/admin/overview');
  for (const path of Object.keys(SCREENS).filter((path) => path.startsWith('/admin'))) {
    await page.locator(`.side a[href="${path}"]`).click();
    await expectLoaded(page);
  }
});

test('every screen is accessible in both themes @long', async ({ page, admin }) => {
  await signIn(page, admin, '/links');
  for (const path of Object.keys(SCREENS)) {
    await page.goto(path);
    await expectLoaded(page);
    await checkAccessibility(page);
  }
});

test('on a phone, nothing scrolls sideways and dialogs return the focus @long', async ({
  page,
  admin,
}) => {
  const overflowing = () =>
    page
      .locator('html, .scroll, dialog .body')
      .evaluateAll((boxes) =>
        boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.className),
      );
  await page.setViewportSize({ width: 390, height: 844 });
  await signIn(page, admin, '/links');
  for (const [path, buttons] of Object.entries(SCREENS)) {
    await page.goto(path);
    await expectLoaded(page);
    expect(await overflowing(), path).toEqual([]);
    for (const name of buttons) {
      const button = page.getByRole('main').getByRole('button', { name });
      await expect(button).toBeEnabled();
      await button.press('Enter');
      await expectLoaded(page);
      expect(await overflowing(), name).toEqual([]);
      await checkAccessibility(page);
      await page.keyboard.press('Escape');
      await expect(button).toBeFocused();
    }
  }
});
