import { pause } from '../core/api';
import { announce, onEvent } from '../core/live.svelte';
import { isWithin } from './item';

/** Tells the page about its own change, without waiting for the server's event. */
export const changed = (path: string) => announce({ Target: { Path: path } });

/**
 * Calls `refresh` after changes in, below or above a folder, or anywhere if `folder` is empty. Its
 * argument is false if events may merely have been missed. Calls never overlap, and a slow one is
 * followed by a longer rest, so a busy folder cannot flood the server.
 */
export function watchFolder(
  folder: string,
  refresh: (isCertain: boolean) => Promise<unknown>,
  restMs = 200,
) {
  let due: 'maybe' | 'certain' | undefined;
  let isRunning = false;

  async function run() {
    isRunning = true;
    while (due) {
      const [startedAt, isCertain] = [performance.now(), due === 'certain'];
      due = undefined;
      await refresh(isCertain);
      await pause(Math.max(restMs, performance.now() - startedAt));
    }
    isRunning = false;
  }

  const concerns = (path?: string) =>
    path && (!folder || isWithin(path, folder) || isWithin(folder, path));
  const stop = onEvent((event) => {
    if (concerns(event.Source?.Path) || concerns(event.Target?.Path) || event['@type'] === 'idm')
      due = 'certain';
    else if (event['@type'] === 'resync') due ??= 'maybe';
    if (!isRunning) void run();
  });
  return () => {
    due = undefined;
    stop();
  };
}
