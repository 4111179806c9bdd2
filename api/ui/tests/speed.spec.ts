// The budgets for time and memory. Times are the CPU time of the page's main thread, so neither a
// slow server nor a busy machine counts. The test waits with plain DOM queries, because
// Playwright's locators would run on that thread too.

import type { Page } from '@playwright/test';
import { folderWith, names, row } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { pretendFolder, pretendLargeCluster } from './support/made-up';

/** Some budgets are for a device that is this many times slower. */
const SLOW_DEVICE = 4;
/** Processors differ, so only `npm run speed` holds times to their exact budgets. */
const LEEWAY = process.env.SKEP_EXACT_TIMES ? 1 : 3;

test.use({ serviceWorkers: 'block' });

function budget(what: string, measured: number, limit: number) {
  console.log(`${what}: ${measured.toFixed(1)} of ${limit.toFixed()}`);
  expect.soft(measured, what).toBeLessThanOrEqual(limit * (what.endsWith('ms') ? LEEWAY : 1));
}

async function metersOf(page: Page) {
  const browser = await page.context().newCDPSession(page);
  await browser.send('Performance.enable', { timeDomain: 'threadTicks' });
  const read = async (wanted: string) =>
    (await browser.send('Performance.getMetrics')).metrics.find(({ name }) => name === wanted)!
      .value;
  const sinceLoadMs = async () => 1000 * (await read('TaskDuration'));
  return {
    sinceLoadMs,
    clearCache: () => browser.send('Network.clearBrowserCache'),
    async ms(action: () => Promise<unknown>) {
      const before = await sinceLoadMs();
      await action();
      return (await sinceLoadMs()) - before;
    },
    async heapMiB() {
      await browser.send('HeapProfiler.collectGarbage');
      return (await read('JSHeapUsedSize')) / 2 ** 20;
    },
  };
}

/** Clicks an element, if one is given, and waits until another has been drawn. */
const drawn = (page: Page, wanted: string, clicked?: string) =>
  page.evaluate(
    async ({ wanted, clicked }) => {
      if (clicked) document.querySelector<HTMLElement>(clicked)!.click();
      await new Promise<void>((resolve) => {
        const check = () => document.querySelector(wanted) && resolve(observer.disconnect());
        const observer = new MutationObserver(check);
        observer.observe(document, { subtree: true, childList: true, attributes: true });
        queueMicrotask(check);
      });
      await new Promise(requestAnimationFrame);
    },
    { wanted, clicked },
  );

const open = (page: Page, path: string) =>
  page.evaluate((path) => {
    history.replaceState(null, '', path);
    dispatchEvent(new Event('popstate'));
  }, path);

async function median(measure: () => Promise<number>) {
  const values = [];
  for (let run = 0; run < 5; run++) values.push(await measure());
  return values.sort((a, b) => a - b)[2];
}

test('the page loads within its budget @long', async ({ page, admin }) => {
  const files = Object.fromEntries([...'abcdefghijkl'].map((name) => [name, '']));
  await signIn(page, await admin.createUser('Ana'), `/f/${await folderWith(admin, files)}`);
  await expect(names(page)).toHaveCount(12);
  const meters = await metersOf(page);
  async function load() {
    await page.reload();
    await drawn(page, '.row');
    return SLOW_DEVICE * (await meters.sinceLoadMs());
  }
  budget('cold load, slow device, ms', await median(() => meters.clearCache().then(load)), 1500);
  budget('warm load, slow device, ms', await median(load), 700);
});

test('100,000 items stay within their budgets @long', async ({ page, admin }) => {
  const settled = (count: number) => `[aria-busy=false] [aria-rowcount="${count + 1}"]`;
  await pretendFolder(page, 100_000);
  await signIn(page, await admin.createUser('Ana'), '/favourites');
  await expect(page.getByText('No favourites yet')).toBeVisible();
  const meters = await metersOf(page);
  const heap = await meters.heapMiB();
  const opening = (wanted: string) =>
    median(async () => {
      await open(page, '/f/nowhere');
      await drawn(page, '.empty');
      return (
        SLOW_DEVICE * (await meters.ms(() => drawn(page, wanted, '[href="/f/personal-files"]')))
      );
    });
  budget('first rows, slow device, ms', await opening('.row'), 600);
  budget('all rows, slow device, ms', await opening(settled(100_000)), 2000);
  budget('additional heap, MiB', (await meters.heapMiB()) - heap, 40);

  const STEPS = 40;
  const scroll = () =>
    page.evaluate(async (steps) => {
      for (let step = 0; step < steps; step++) {
        document.querySelector('.list')!.scrollBy(0, 120);
        await new Promise(requestAnimationFrame);
      }
    }, STEPS);
  const timed = (action: () => Promise<unknown>) => median(() => meters.ms(action));
  budget('scroll step, slow device, ms', (SLOW_DEVICE * (await timed(scroll))) / STEPS, 40);
  budget('sort, ms', await timed(() => drawn(page, settled(100_000), '.cols button')), 1000);
  budget(
    'click to feedback, ms',
    await median(async () => {
      await page.keyboard.press('Escape');
      return meters.ms(() => drawn(page, '.picked', '.row:nth-child(12)'));
    }),
    100,
  );
  budget(
    'filter, ms',
    await median(async () => {
      await page.getByLabel('Filter names').fill('');
      await drawn(page, settled(100_000));
      return meters.ms(() =>
        page.keyboard.insertText('report 777').then(() => drawn(page, settled(111))),
      );
    }),
    100,
  );
});

test('browsing 500 folders does not fill the heap @long', async ({ page, admin }) => {
  test.slow();
  const folder = await folderWith(
    admin,
    Object.fromEntries(Array.from({ length: 500 }, (_, name) => [`${name}/in ${name}`, ''])),
  );
  await signIn(page, admin, `/f/${folder}`);
  await expect(row(page, '0')).toBeVisible();
  const meters = await metersOf(page);
  let halfway = 0;
  for (let name = 0; name < 500; name++) {
    await open(page, `/f/${folder}/${name}`);
    await drawn(page, `[title="in ${name}"]`);
    if (name === 250) halfway = await meters.heapMiB();
  }
  const heap = await meters.heapMiB();
  budget('heap after 500 folders, MiB', heap, 120);
  budget('growth in the second half, %', 100 * (heap / halfway - 1), 10);
});

test('the overview of 768 devices updates within its budget @long', async ({ page, admin }) => {
  await pretendLargeCluster(page, admin);
  await signIn(page, admin, '/admin/overview');
  await expect(page.locator('.vessel')).toHaveCount(768);
  const meters = await metersOf(page);
  const update = () => page.waitForRequest('**/a/skep/cluster');
  for (let warming = 0; warming < 10; warming++) await update();
  budget('update, ms', await median(() => meters.ms(update)), 16);
});
