// Steps that many tests of dialogs and menus share.
import { expect, type Locator, type Page } from '@playwright/test';

type Scope = Page | Locator;

export const press = (scope: Scope, name: string) =>
  scope.getByRole('button', { name, exact: true }).click();

/** Fills fields by their labels. */
export async function fill(scope: Scope, values: Record<string, string>) {
  for (const [label, value] of Object.entries(values))
    await scope.getByLabel(label, { exact: true }).fill(value);
}

/** Fills the open dialog, presses its button, and waits until it has closed. */
export async function submit(page: Page, button: string, values: Record<string, string> = {}) {
  const dialog = page.getByRole('dialog');
  await fill(dialog, values);
  await press(dialog, button);
  // Comparing texts puts the dialog's error message into the report.
  await expect(dialog).toHaveText([]);
}

/** Chooses somebody from Contacts in the open dialog. */
export async function pick(page: Page, name: string) {
  await page.getByRole('dialog').locator('input[role=combobox]').fill(name);
  await page.getByRole('option', { name }).click();
}

export async function chooseAction(page: Page, subject: string, action: string) {
  await press(page, `Actions for ${subject}`);
  await page.getByRole('menuitem', { name: action, exact: true }).click();
}

export const goTo = (page: Page, name: string) =>
  page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click();

export async function say(page: Page, text: string) {
  await page.locator('.say textarea').fill(text);
  await page.keyboard.press('Enter');
}
