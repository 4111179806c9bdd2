// Lists keep their place and their room, also on a phone and in a low window.
import type { Page } from '@playwright/test';
import { openFolder, samples } from './support/documents';
import { button, choose, folderWith, names, row } from './support/files';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { createCell } from './support/shares';
import { goTo, press } from './support/steps';

const numbered = (count: number, suffix: string) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`n${index + 1}${suffix}`, '']));

test('every way back shows the folder that was left, in its place', async ({ page, admin }) => {
  const folder = await folderWith(admin, numbered(60, '/inside'));
  const crumb = page.getByRole('navigation', { name: 'Path' }).getByRole('link').nth(1);
  const left = row(page, 'n40');
  await signIn(page, admin, `/f/${folder}/n40`);
  await crumb.click();
  await expect(left).toBeInViewport({ ratio: 0.9 });

  const list = page.getByRole('grid');
  await list.evaluate((grid) => (grid.scrollTop = 1400));
  for (const goBack of [
    () => page.goBack(),
    () => crumb.click(),
    () => page.keyboard.press('Backspace'),
  ]) {
    await left.getByRole('link').click();
    await expect(names(page)).toHaveText(['inside']);
    await goBack();
    await expect(left).toHaveClass(/is-active/);
    await expect(list).toHaveJSProperty('scrollTop', 1400);
  }
  await goTo(page, 'Contacts');
  await expect(page.locator('h1')).toHaveText('Contacts');
  await page.goBack();
  await expect(list).toHaveJSProperty('scrollTop', 1400);
});

test('in a low window, the files come first and all else is in reach @long', async ({
  page,
  admin,
}) => {
  const ana = await admin.createUser('Ana');
  const cell = await createCell(ana, [await folderWith(ana, numbered(30, ''))]);
  await page.setViewportSize({ width: 320, height: 256 });
  await signIn(page, ana, `/f/${cell.Slug}`);
  for (const [width, height] of [
    [320, 256],
    [844, 340],
  ]) {
    const shoot = (name: string) =>
      page.screenshot({ path: test.info().outputPath(`${name}-${width}.png`) });
    await page.setViewportSize({ width, height });
    await page.reload();
    for (const name of ['n1', 'n2']) await expect(row(page, name)).toBeInViewport({ ratio: 0.9 });
    await shoot('list');
    await checkAccessibility(page);
    await page.getByRole('grid').press('End');
    await expect(row(page, 'n30')).toBeInViewport({ ratio: 0.9 });
    await shoot('selected');
    await press(page, 'Clear selection');
    await press(page, 'Invite');
    await shoot('dialog');
    await press(page, 'Cancel');
    await shoot('below');
    await page.getByRole('slider').click();
    await expect(page).toHaveURL(/at=/);
    await shoot('past');
    await page.goto(`/f/${cell.Slug}`);
  }
});

test.describe('on a phone', () => {
  test.use({ viewport: { width: 390, height: 800 }, hasTouch: true });

  async function swipe(page: Page, across: number, along = 0, meanwhile?: () => Promise<void>) {
    const input = await page.context().newCDPSession(page);
    // The times are given, so that a busy machine makes no slow swipe.
    const timestamp = Date.now() / 1000;
    for (const [type, share] of [
      ['touchStart', 0],
      ['touchMove', 0.5],
      ['touchMove', 1],
      ['touchEnd', 1],
    ] as const) {
      const point = { x: 195 + across * (share - 0.5), y: 400 + along * share };
      const touchPoints = type === 'touchEnd' ? [] : [point];
      await input.send('Input.dispatchTouchEvent', {
        type,
        touchPoints,
        timestamp: timestamp + share / 5,
      });
      if (type === 'touchStart') await meanwhile?.();
    }
  }

  test('a swipe turns to the next file, unless it scrolls @long', async ({ page, admin }) => {
    await openFolder(page, admin, {
      'a.txt': 'first',
      'b.txt': 'second',
      ...samples('Report.docx'),
      'wide.csv': 'a long heading,'.repeat(20),
    });
    const title = page.getByRole('dialog').getByRole('heading');
    await row(page, 'a.txt').tap();
    await expect(page.getByText('first')).toBeVisible();
    await swipe(page, -100, 200);
    await swipe(page, -200);
    await expect(title).toHaveText('b.txt');
    // The element under the finger disappears, as a placeholder does when its file arrives.
    const cover = await page.locator('dialog .stage').evaluateHandle((stage) => {
      const placeholder = stage.appendChild(document.createElement('div'));
      placeholder.style.cssText = 'position: fixed; inset: 0; z-index: 9';
      return placeholder;
    });
    await swipe(page, 200, 0, () => cover.evaluate((placeholder) => placeholder.remove()));
    await expect(title).toHaveText('a.txt');
    await swipe(page, 200);
    await expect(title).toHaveText('wide.csv');
    await expect(page.locator('iframe')).toBeVisible();
    await swipe(page, -200);
    await expect.poll(() => page.frames()[1].evaluate(() => scrollX)).toBeGreaterThan(0);
    await press(page, 'Previous file');
    await expect(title).toHaveText('Report.docx');
    await expect(page.locator('iframe')).toBeVisible();
    await page.screenshot({ path: test.info().outputPath('preview.png') });
    await swipe(page, 200);
    await expect(title).toHaveText('b.txt');
  });

  test('Back closes the chat and the details @long', async ({ page, admin }) => {
    const ana = await admin.createUser('Ana');
    const cell = await createCell(ana, [await folderWith(ana, { plan: '' })]);
    await signIn(page, ana, `/f/${cell.Slug}`);
    const panel = page.getByRole('complementary');
    await press(page, 'Show chat');
    await expect(button(panel, 'Hide chat')).toBeVisible();
    await page.goBack();
    await expect(panel).toBeHidden();
    await choose(page, 'plan', 'Versions');
    await expect(panel).toBeVisible();
    await page.goBack();
    await expect(panel).toBeHidden();
    await expect(page).toHaveURL(`/f/${cell.Slug}`);
  });
});
