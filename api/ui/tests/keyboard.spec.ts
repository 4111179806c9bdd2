import type { Locator } from '@playwright/test';
import { button, folderWith, names } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { onDisk } from './support/uploads';

test('the keyboard alone uploads, restores, shares and signs out @long', async ({
  page,
  admin,
}) => {
  const { keyboard } = page;
  /** Presses a key until the control has the focus, and then Enter. */
  async function reach(control: Locator, key = 'Tab') {
    for (
      let presses = 0;
      !(await control.evaluate((one) => one === document.activeElement));
      presses++
    ) {
      expect(presses).toBeLessThan(100);
      await keyboard.press(key);
    }
    await keyboard.press('Enter');
  }
  const fromMenu = (name: string) => reach(page.getByRole('menuitem', { name }), 'ArrowDown');

  const [ana, ben] = [await admin.createUser('Ana'), await admin.createUser('Ben')];
  const folder = await folderWith(ana, { 'plan.txt': 'old' });
  await ana.put(`${folder}/plan.txt`, 'new');
  await signIn(page, ana, `/f/${folder}?item=plan.txt`);
  await reach(button(page, 'More actions'));
  await fromMenu('Versions');
  await reach(button(page, 'Restore'));
  await expect.poll(async () => String(await ana.get(`${folder}/plan.txt`))).toBe('old');

  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    reach(button(page, 'Upload'), 'Shift+Tab'),
  ]);
  await chooser.setFiles(onDisk('sent.txt', 'sent'));
  await expect(names(page)).toHaveText(['plan.txt', 'sent.txt']);

  await reach(button(page, 'Share'));
  await reach(page.getByRole('dialog').locator('summary'));
  await keyboard.press('Shift+Tab');
  await keyboard.insertText(ben.name);
  await expect(page.getByRole('option', { name: ben.name })).toBeVisible();
  await keyboard.press('Enter');
  await reach(button(page, 'Create cell'));
  await expect(page.getByText('2 people', { exact: true })).toBeVisible();

  await keyboard.type('gr');
  await expect(page.getByRole('grid', { name: 'Recent' })).toContainText('sent.txt');
  await reach(button(page, `Account of ${ana.name}`));
  await fromMenu('Sign out');
  await expect(page.getByLabel('Username')).toBeVisible();
});
