// Kills and restarts the nodes of the test cluster. Its `cluster.json` always has the current
// process ids, because Playwright replaces the worker process after a failed test.
import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';

const WAIT_MS_MAX = 300_000;

interface ClusterFile {
  /** A node's `pid` is 0 while it is killed. */
  nodes: { id: number; name: string; api: string; pid: number; config: string }[];
  admin: { login: string; password: string };
}

export class Cluster {
  #path = join(process.env.SKEP_CLUSTER!, 'cluster.json');
  #file: ClusterFile = JSON.parse(readFileSync(this.#path, 'utf8'));
  readonly nodes = this.#file.nodes;
  readonly admin = this.#file.admin;
  /** Additional variables for the nodes that `start` starts. */
  environment: Record<string, string> = {};

  get isRemoved() {
    return !existsSync(this.#path);
  }

  /** Kills a node with SIGKILL and waits until its port is closed. */
  async kill(index: number) {
    const node = this.nodes[index]!;
    if (!node.pid) return;
    if ((await readiness(node.api)) !== undefined) process.kill(node.pid, 'SIGKILL');
    this.#record(index, 0);
    await waitUntil(`${node.name} is gone`, async () => (await readiness(node.api)) === undefined);
  }

  /** Starts killed nodes and waits until every running node is ready. */
  async start(...indexes: number[]) {
    for (const index of indexes) {
      const { pid, config } = this.nodes[index]!;
      if (pid) continue;
      const log = openSync(join(dirname(config), 'log.txt'), 'a');
      const child = spawn(binary(), ['node', '--config', config], {
        stdio: ['ignore', log, log],
        env: { ...process.env, ...this.environment },
      });
      closeSync(log);
      child.unref();
      this.#record(index, child.pid!);
    }
    for (const node of this.nodes.filter((node) => node.pid)) {
      await waitUntil(`${node.name} is ready`, async () => (await readiness(node.api)) === 200);
    }
  }

  #record(index: number, pid: number) {
    this.nodes[index]!.pid = pid;
    writeFileSync(this.#path, JSON.stringify(this.#file));
  }
}

export function binary(): string {
  if (!process.env.SKEP_BIN) throw new Error('set SKEP_BIN, or run `cargo xtask web --test`');
  return process.env.SKEP_BIN;
}

export async function waitUntil(what: string, holds: () => boolean | Promise<boolean>) {
  const deadline = Date.now() + WAIT_MS_MAX;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`timed out waiting until ${what}`);
    await pause(100);
  }
}

/** Returns the status of the readiness probe, or `undefined` if nothing listens. */
async function readiness(api: string): Promise<number | undefined> {
  try {
    const response = await fetch(`${api}/readyz`);
    await response.arrayBuffer();
    return response.status;
  } catch {
    return undefined;
  }
}
