// Starts the cluster that all tests share, unless SKEP_CLUSTER names the folder of a running one.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster, binary, waitUntil } from './cluster';

export default async function start() {
  if (!process.env.SKEP_CLUSTER) return startCluster(3, process.env.SKEP_TEST_PORT);
}

/** Starts nodes in up to three zones, points SKEP_CLUSTER at them, and returns how to undo it. */
export async function startCluster(nodes: number, port?: string) {
  const earlier = process.env.SKEP_CLUSTER ?? '';
  port ??= String(await freePorts(nodes));
  const folder = mkdtempSync(join(tmpdir(), 'skep-browser-'));
  const layout = [
    '--nodes',
    `${nodes}`,
    '--zones',
    `${Math.min(nodes, 3)}`,
    '--devices-per-node',
    '2',
  ];
  const dev = spawn(binary(), ['dev', ...layout, '--dir', folder, '--port', port], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(dev, 'exit');
  process.once('exit', () => dev.kill());
  await waitUntil('the cluster is ready', () => {
    if (dev.exitCode !== null) throw new Error(`skep dev failed; the logs are in ${folder}`);
    return existsSync(join(folder, 'cluster.json'));
  });
  process.env.SKEP_CLUSTER = folder;

  return async () => {
    const cluster = new Cluster();
    for (const index of cluster.nodes.keys()) await cluster.kill(index);
    process.env.SKEP_CLUSTER = earlier;
    dev.kill();
    await exited;
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
}

/** Returns the first of several free ports below the range that the kernel hands out. */
export async function freePorts(length: number): Promise<number> {
  for (;;) {
    const first = 10_000 + Math.floor(Math.random() * 5_000);
    const free = await Promise.all(Array.from({ length }, (_, index) => isFree(first + index)));
    if (free.every(Boolean)) return first;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
