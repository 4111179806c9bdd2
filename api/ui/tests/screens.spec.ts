// Opens every screen, and the dialogs that its buttons open.
import type { Page } from '@playwright/test';
import { checkAccessibility, expect, signIn, test } from './support/fixture';

const SCREENS: Record<string, string[]> = {
  '/f/common-files': ['Time travel'],
  '/f/common-files?at=1700000000': [],
  '/f/common-files/recycle_bin': [],
  '/cells': [],
  '/favourites': [],
  '/recent': [],
  '/search?q=folder': [],
  '/links': [],
  '/contacts': ['New team', 'New external contact'],
  '/activity': [],
  '/me/profile': ['Edit profile'],
  '/me/security': ['Change password', 'Add authenticator app'],
  '/bin': [],
  '/me/devices': [],
  '/me/tokens': ['New token', 'New S3 key'],
  '/me/sessions': [],
  '/me/notifications': [],
  '/me/storage': [],
  '/admin/overview': [],
  '/admin/nodes': ['Add a node'],
  '/admin/placement': [],
  '/admin/groups': [],
  '/admin/office': [],
  '/admin/datasources': ['New datasource'],
  '/admin/versioning': ['New policy'],
  '/admin/fields': ['New field'],
  '/admin/workspaces': ['New workspace'],
  '/admin/people': ['New person', 'Import'],
  '/admin/roles': ['New group', 'New role'],
  '/admin/sign-on': ['New connector'],
  '/admin/policies': ['New rule'],
  '/admin/shares': [],
  '/admin/audit': ['Export'],
  '/admin/jobs': [],
  '/admin/backups': [],
  '/admin/webhooks': ['New webhook'],
  '/admin/services': [],
  '/admin/scanning': [],
  '/admin/settings': [],
};

/** Returns the boxes that scroll sideways, and the controls whose text does not fit. */
const overflowing = (page: Page) =>
  page
    .locator('html, .scroll, .bar:not(.bar-tabs), dialog .body, .btn, .side')
    .evaluateAll((boxes) =>
      boxes
        .filter((box) => box.scrollWidth > box.clientWidth + 1)
        .map((box) => `${box.className}: ${box.textContent?.slice(0, 30)}`),
    );

async function expectLoaded(page: Page) {
  await expect(page.locator('h1')).toBeAttached();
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

const SMALL_WINDOWS = {
  'on a phone': { width: 390, height: 844 },
  'at 200% zoom': { width: 640, height: 400 },
};

for (const [where, size] of Object.entries(SMALL_WINDOWS)) {
  test(`${where}, nothing scrolls sideways and dialogs return the focus @long`, async ({
    page,
    admin,
  }) => {
    test.slow();
    await page.setViewportSize(size);
    await signIn(page, admin, '/links');
    for (const [path, buttons] of Object.entries(SCREENS)) {
      await page.goto(path);
      await expectLoaded(page);
      expect.soft(await overflowing(page), path).toEqual([]);
      for (const name of buttons) {
        const button = page.getByRole('main').getByRole('button', { name });
        await expect(button).toBeEnabled();
        await button.press('Enter');
        await expectLoaded(page);
        expect.soft(await overflowing(page), name).toEqual([]);
        await checkAccessibility(page);
        await page.keyboard.press('Escape');
        await expect(button).toBeFocused();
      }
    }
  });
}

const PRODUCT_NAMES = ['Windows', 'macOS', 'Linux', 'rclone'];

for (const [language, direction] of [
  ['en-XA', 'ltr'],
  ['ar-XB', 'rtl'],
  ['de', 'ltr'],
]) {
  test(`in ${language}, every screen fits and its controls are translated @long`, async ({
    page,
    admin,
  }) => {
    await signIn(page, admin, '/links');
    await page.evaluate((tag) => localStorage.setItem('skep.language', `"${tag}"`), language);
    for (const path of Object.keys(SCREENS)) {
      await page.goto(path);
      await expectLoaded(page);
      await expect(page.locator('html')).toHaveAttribute('dir', direction);
      for (const width of [390, 768, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        expect.soft(await overflowing(page), `${path} at ${width}`).toEqual([]);
      }
      if (language === 'de') continue;
      const texts = await page
        .locator('.btn:not(.rail-now), th, .field > label, [role=tab], .side h2, .empty')
        .allInnerTexts();
      expect
        .soft(
          texts.filter((text) => /[a-z]{3}/.test(text) && !PRODUCT_NAMES.includes(text)),
          path,
        )
        .toEqual([]);
    }
  });
}
