// The browser tests run against three real nodes. Time limits only catch hangs: they are wide
// enough for an unoptimised binary on a busy machine.
import { defineConfig } from '@playwright/test';

export default defineConfig({
  testDir: 'tests',
  testMatch: '*.spec.ts',
  globalSetup: './tests/support/start.ts',
  grepInvert: process.env.SKEP_LONG ? undefined : /@long/,
  // The tests share one cluster, and some of them kill its nodes.
  workers: 1,
  forbidOnly: true,
  timeout: 300_000,
  expect: { timeout: 60_000 },
  reporter: [['list'], ['./tests/support/summary.ts']],
  use: {
    actionTimeout: 60_000,
    viewport: { width: 1280, height: 800 },
    locale: 'en-GB',
    timezoneId: 'UTC',
    contextOptions: { reducedMotion: 'reduce' },
    screenshot: 'only-on-failure',
    launchOptions: {
      executablePath: process.env.SKEP_CHROMIUM ?? '/usr/bin/chromium',
      args: ['--disable-gpu'],
    },
  },
});
