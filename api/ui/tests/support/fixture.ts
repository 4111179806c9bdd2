// The fixtures of all browser tests. A test fails if one of its pages violates the content
// security policy or throws an uncaught error.
import AxeBuilder from '@axe-core/playwright';
import { test as base, expect, type BrowserContext, type Page } from '@playwright/test';
import { Client, unique } from './client';
import { Cluster } from './cluster';

export { Client, expect, unique };

interface Fixtures {
  /** The nodes. Those that a test kills are restarted after it. */
  cluster: Cluster;
  admin: Client;
  /** Opens a page with a session of its own, on the node with this index. */
  newPage: (node?: number) => Promise<Page>;
}

export const test = base.extend<Fixtures>({
  cluster: async ({}, use) => {
    const cluster = new Cluster();
    await use(cluster);
    // Hooks get this fixture too, including the one that removes a file's own cluster.
    if (!cluster.isRemoved) await cluster.start(...cluster.nodes.keys());
  },
  baseURL: ({ cluster }, use) => use(cluster.nodes[0]!.api),
  admin: ({ cluster }, use) => use(new Client(cluster.admin.login, cluster.admin.password)),
  context: async ({ context }, use) => {
    const faults: string[] = [];
    await collectFaults(context, faults);
    await use(context);
    expect(faults).toEqual([]);
  },
  newPage: async ({ browser, cluster }, use) => {
    const faults: string[] = [];
    const contexts: BrowserContext[] = [];
    await use(async (node = 0) => {
      const context = await browser.newContext({ baseURL: cluster.nodes[node]!.api });
      contexts.push(context);
      await collectFaults(context, faults);
      return context.newPage();
    });
    for (const context of contexts) await context.close();
    expect(faults).toEqual([]);
  },
});

async function collectFaults(context: BrowserContext, faults: string[]) {
  context.on('weberror', (event) => faults.push(event.error().stack ?? String(event.error())));
  await context.exposeFunction('reportViolation', (text: string) => faults.push(text));
  await context.addInitScript(`addEventListener('securitypolicyviolation', (event) =>
    reportViolation([event.violatedDirective, event.blockedURI, event.sample].join(' ')))`);
}

/** Opens `path` and signs in through the form. */
export async function signIn(page: Page, who: { login: string; password: string }, path = '/') {
  await page.goto(path);
  // The labels follow the browser's language.
  const password = page.locator('input[autocomplete=current-password]');
  await page.locator('input[autocomplete=username]').fill(who.login);
  await password.fill(who.password);
  await password.press('Enter');
  await expect(password).toBeHidden();
}

const FILE_LINK = /^<a [^>]*href="\/f\//;

/** Fails if axe finds a violation of WCAG 2.2 A or AA in either theme. */
export async function checkAccessibility(page: Page) {
  // Preloading would fetch the style sheets again, and the legacy mode saves a browser tab.
  const axe = () => new AxeBuilder({ page }).options({ preload: false }).setLegacyMode();
  await page.emulateMedia({ colorScheme: 'dark' });
  // The themes differ only in colour.
  const dark = await axe().withRules(['color-contrast', 'link-in-text-block']).analyze();
  await page.emulateMedia({ colorScheme: 'light' });
  const levels = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'];
  const light = await axe().withTags(levels).analyze();
  const found = [...dark.violations, ...light.violations].flatMap(({ id, nodes }) =>
    nodes
      // axe misses the end of a shortened file name, and takes the rest for another name.
      .filter(({ html }) => id !== 'label-content-name-mismatch' || !FILE_LINK.test(html))
      .map((node) => `${id}: ${node.html}\n${node.failureSummary}`),
  );
  expect.soft(found, page.url()).toEqual([]);
}
