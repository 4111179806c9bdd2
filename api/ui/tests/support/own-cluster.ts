import { test } from './fixture';
import { startCluster } from './start';

/** Gives the tests of a file or group a cluster that they need not leave as they found it. */
export function useOwnCluster(nodes: number) {
  let stop: (() => Promise<void>) | undefined;
  test.beforeAll(async () => {
    const port = process.env.SKEP_TEST_PORT;
    stop = await startCluster(nodes, port && String(Number(port) + 10));
  });
  test.afterAll(async () => {
    await stop?.();
  });
}
