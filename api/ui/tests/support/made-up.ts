// Replaces responses of the server with larger ones than a test cluster can give quickly.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from '@playwright/test';
import type { Client } from './fixture';

/** Makes every folder list "Report 1" to "Report <count>", in the server's order and format. */
export async function pretendFolder(page: Page, count: number) {
  const rowOf = (number: number) => [
    String(number).padStart(36, 'a'),
    `Report ${number}`,
    0,
    (number * 7919) % 1e6,
    1.7e9 + number,
    String(number).padStart(32, 'e'),
    {},
  ];
  const numbers = Array.from({ length: count }, (_, index) => index + 1).sort();
  const lines = [JSON.stringify({ Folder: rowOf(0).with(2, 1), CanEdit: true, Root: null })];
  for (let from = 0; from < count; from += 1000)
    lines.push(JSON.stringify(numbers.slice(from, from + 1000).map(rowOf)));
  const beginning = `${lines.splice(0, 2).join('\n')}\n`;
  const body = `${lines.join('\n')}\n{"End":true}\n`;
  // The browser's debugging connection cannot carry a body of this size.
  const server = createServer((_, response) => {
    response.write(beginning);
    // The gap lets a test measure the first rows apart from the others.
    setTimeout(() => response.end(body), 1000);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  page.on('close', () => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  await page.route('**/a/skep/list/**', (route) => route.continue({ url }));
  await page.route('**/a/tree/stat/**', (route) =>
    route.fulfill({ json: { Node: { Etag: rowOf(0)[5] } } }),
  );
}

/** Makes the cluster look like 64 nodes with 12 devices each, all of which are being written to. */
export async function pretendLargeCluster(page: Page, admin: Client) {
  const json = await admin.call('GET', '/a/skep/cluster');
  const [[node], [device]] = [json.status.nodes, json.status.devices];
  json.status.nodes = Array.from({ length: 64 }, (_, index) => ({
    ...node,
    id: index + 1,
    name: `n${index + 1}`,
    zone: `zone ${index % 4}`,
  }));
  json.status.devices = Array.from({ length: 64 * 12 }, (_, id) => ({
    ...device,
    id,
    node: (id % 64) + 1,
    total_bytes: 8e12,
    free_bytes: 2e12 + ((id * 7919) % 3000) * 1e9,
  }));
  await page.route('**/a/skep/cluster', (route) => {
    for (const written of json.status.devices) written.free_bytes -= 2e7;
    return route.fulfill({ json });
  });
}
