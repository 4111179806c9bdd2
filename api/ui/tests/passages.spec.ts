// Search in the texts of real documents.
import { openFolder, samples } from './support/documents';
import { names, row } from './support/files';
import { checkAccessibility, expect, test } from './support/fixture';
import { inspect } from './support/inspect';

test('a search in this folder shows passages, and forgives a typo', async ({ page, admin }) => {
  await openFolder(page, admin, samples('Report.docx', 'Budget.xlsx', 'Talk.odp'));
  const box = page.getByRole('searchbox');
  await box.fill('invoice');
  await box.press('Enter');
  await page.getByRole('button', { name: 'Only in Folder' }).click();
  for (const [query, name, match] of [
    ['invoice', 'Report.docx', 'invoices'],
    ['udge 48151', 'Budget.xlsx', '48151'],
    ['"at the hive"', 'Talk.odp', 'at the hive'],
    ['maedow', 'Report.docx', 'meadow'],
  ]) {
    await box.fill(query);
    await expect(names(page)).toHaveText([name]);
    await expect(row(page, name).locator('mark')).toHaveText(match);
  }
  await expect(page.getByText('Nothing matches exactly')).toBeVisible();
  await checkAccessibility(page);
  await inspect(page, 'passages');
});
