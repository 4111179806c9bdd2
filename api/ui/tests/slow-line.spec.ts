import type { Page } from '@playwright/test';
import { folderWith, names, row } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { onDisk, upload } from './support/uploads';

/** Delays every answer, and collects the page's probes and the origins of its other calls. */
async function slowDown(page: Page, latency: number) {
  const seen = { probes: 0, origins: new Set<string>() };
  page.on('request', (request) => {
    const { origin, pathname } = new URL(request.url());
    if (pathname.endsWith('/discovery')) seen.probes++;
    else if (pathname.startsWith('/a/')) seen.origins.add(origin);
  });
  const line = await page.context().newCDPSession(page);
  await line.send('Network.enable');
  await line.send('Network.emulateNetworkConditions', {
    offline: false,
    latency,
    downloadThroughput: -1,
    uploadThroughput: -1,
  });
  return seen;
}

test('with answers after 6 s, the page leaves only a frozen node @long', async ({
  page,
  admin,
  cluster,
}) => {
  const folder = await folderWith(admin, { 'In/Deep/x': '', 'In/a': '' });
  await signIn(page, admin, `/f/${folder}`);
  await expect(names(page)).toHaveText(['In']);
  const seen = await slowDown(page, 6000);
  await row(page, 'In').dblclick();
  await expect(names(page)).toHaveText(['Deep', 'a']);
  await row(page, 'a').dragTo(row(page, 'Deep'));
  await upload(page, onDisk('sent', 'sent'));
  await expect(names(page)).toHaveText(['Deep', 'sent']);
  expect([...seen.origins]).toEqual([cluster.nodes[0].api]);
  expect(seen.probes).toBeLessThanOrEqual(12);

  process.kill(cluster.nodes[0].pid, 'SIGSTOP');
  try {
    await row(page, 'Deep').dblclick();
    await expect(names(page)).toHaveText(['a', 'x'], { timeout: 120_000 });
  } finally {
    process.kill(cluster.nodes[0].pid, 'SIGCONT');
  }
});

test('the page starts on a slow line, and its console stays calm @long', async ({
  page,
  admin,
}) => {
  await signIn(page, admin, '/admin/overview');
  const headline = page.locator('.headline');
  await expect(headline).toContainText('3 of 3 nodes are online');
  const seen = await slowDown(page, 11_000);
  await page.reload();
  await expect(headline).toContainText('3 of 3 nodes are online', { timeout: 200_000 });
  let answers = 0;
  page.on('response', (response) => response.url().endsWith('/a/skep/cluster') && answers++);
  while (answers === 0) {
    expect(await headline.textContent()).not.toContain('respond');
    await page.waitForTimeout(500);
  }
  expect(seen.origins.size).toBe(1);
});
