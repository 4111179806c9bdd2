// The console's screen for backups, with real runs into a folder.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, renameSync } from 'node:fs';
import { binary } from './support/cluster';
import { checkAccessibility, expect, signIn, test } from './support/fixture';
import { useOwnCluster } from './support/own-cluster';
import { submit } from './support/steps';

const PATIENT = { timeout: 60_000 };

useOwnCluster(1);

test('a backup is started, fails, and is followed to its success @long', async ({
  page,
  admin,
  cluster,
}) => {
  test.slow();
  const region = (name: string) => page.getByRole('region', { name });
  const button = region('Schedule').getByRole('button', { name: 'Back up now' });
  const failure = page.getByRole('alert').filter({ hasText: 'The last backup failed.' });
  await admin.put('common-files/large', randomBytes(1_500_000));
  await signIn(page, admin, '/admin/backups');
  await expect(region('Schedule')).toContainText('No backups are scheduled.');
  await expect(region('Recovery sheet')).toContainText('skep key export');

  const target = test.info().outputPath('target');
  const later = new Date(Date.now() + 12 * 3600_000).toISOString().slice(11, 16);
  const options = ['--at', later, '--limit', '100KiB', '--config', cluster.nodes[0].config];
  execFileSync(binary(), ['backup', 'schedule', target, ...options]);
  await expect(region('Schedule')).toContainText(target);
  const nextRun = region('Schedule').getByRole('definition').last();
  const planned = await nextRun.innerText();

  renameSync(target, `${target}-unmounted`);
  await button.click();
  await submit(page, 'Back up now');
  await expect(failure).toContainText('is not a backup target', PATIENT);
  await expect(region('Last good backup')).toContainText('None');

  renameSync(`${target}-unmounted`, target);
  await button.click();
  await submit(page, 'Back up now');
  await expect(region('Running now')).toContainText(/copying contents.* of /is, PATIENT);
  await expect(button).toBeDisabled();
  await checkAccessibility(page);
  await expect(region('Last good backup')).toContainText(' old', PATIENT);
  await expect(failure).toBeHidden();
  await expect(nextRun).toHaveText(planned);
  expect(readdirSync(`${target}/backups`)).toHaveLength(1);
});
