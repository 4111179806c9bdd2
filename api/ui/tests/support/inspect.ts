import type { Page } from '@playwright/test';
import { checkAccessibility, expect, test } from './fixture';

/** In a long run, checks a screen with axe and at 390 px, and saves pictures in both themes. */
export async function inspect(page: Page, name: string) {
  if (!process.env.SKEP_LONG) return;
  const size = page.viewportSize()!;
  await checkAccessibility(page);
  await page.screenshot({ path: test.info().outputPath(`${name}-wide.png`) });
  await page.setViewportSize({ width: 390, height: 800 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.screenshot({ path: test.info().outputPath(`${name}-phone.png`) });
  expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), name).toBe(390);
  for (const form of await page.locator('dialog form').all())
    expect.soft(await form.evaluate((it) => it.scrollWidth - it.clientWidth), name).toBe(0);
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize(size);
}
