import { expect, signIn, test } from './support/fixture';
import { press } from './support/steps';

// The nodes share a host, so the test gives one of them a name that the page's policy lacks.
test.use({ bypassCSP: true });

test('a page that moves to another host ends its session first @long', async ({
  page,
  admin,
  cluster,
}) => {
  const ana = await admin.createUser('Ana');
  const other = new URL(cluster.nodes[1].api);
  other.hostname = 'localhost';
  const amend = (path: string, fields: object) =>
    page.route(cluster.nodes[0].api + path, async (route) => {
      const response = await route.fetch().catch(() => undefined);
      if (!response) return route.abort();
      const json = { ...((await response.json()) as object), ...fields };
      await route.fulfill({ response, json });
    });
  await amend('/a/skep/start', { Nodes: [other.origin] });
  await amend('/a/frontend/session', { ExpiresIn: 4 });
  const sessions = async () =>
    ((await ana.call('GET', '/a/skep/sessions')) as { Sessions: object[] }).Sessions;

  await signIn(page, ana, '/me/sessions');
  await expect(page.getByRole('button', { name: 'Sign out all others' })).toBeVisible();
  expect(await sessions()).toHaveLength(1);
  await cluster.kill(0);
  // This waits out the election.
  await sessions();
  await press(page, 'Continue on another');
  await expect(page).toHaveURL(/localhost.*login/);
  expect(await sessions()).toHaveLength(0);
});
