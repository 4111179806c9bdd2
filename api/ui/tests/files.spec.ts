import { button, choose, folderWith, names, row } from './support/files';
import { checkAccessibility, expect, signIn, test, unique } from './support/fixture';

test('exactly the selected items are deleted, and can be restored', async ({ page, admin }) => {
  const [a, b, c, d] = [...'abcd'].map(unique);
  const folder = await folderWith(admin, { [a]: '', [b]: '', [c]: '', [d]: '' });
  await signIn(page, admin, `/f/${folder}`);
  await row(page, a).click();
  await row(page, c).click({ modifiers: ['Shift'] });
  await row(page, b).click({ modifiers: ['Control'] });
  await row(page, c).click({ button: 'right' });
  await checkAccessibility(page);
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await button(page, 'Undo').hover();
  await expect(names(page)).toHaveText([b, d]);
  await button(page, 'Undo').click();
  await expect(names(page)).toHaveText([a, b, c, d]);

  await choose(page, d, 'Delete');
  await expect(names(page)).toHaveText([a, b, c]);
  await page.getByRole('link', { name: 'Recycle bin' }).click();
  await page.getByLabel('Filter by name').fill(d);
  await expect(row(page, d)).toContainText(folder.split('/')[1]);
  await choose(page, d, 'Restore');
  await page.goBack();
  await expect(names(page)).toHaveText([a, b, c, d]);
});

test('the keyboard creates, renames and moves, and another node sees it', async ({
  page,
  admin,
  newPage,
}) => {
  const folder = await folderWith(admin, { 'draft.txt': 'text' });
  const other = await newPage(1);
  await Promise.all([page, other].map((each) => signIn(each, admin, `/f/${folder}`)));
  await button(page, 'New').press('Enter');
  await page.keyboard.type('\nDone\n');
  await expect(row(page, 'Done')).toHaveAttribute('aria-selected', 'true');
  await expect(button(page, 'New')).toBeFocused();
  await page.getByRole('grid').press('End');
  await page.keyboard.press('F2');
  await page.keyboard.type('final\n');
  for (const each of [other, page]) await expect(names(each)).toHaveText(['Done', 'final.txt']);
  await expect(page.getByRole('grid')).toBeFocused();
  await page.keyboard.press('.');
  await page.getByRole('menuitem', { name: 'Move…' }).press('Enter');
  await button(page, 'Done').press('Enter');
  await page.keyboard.press('Enter');
  await expect(names(other)).toHaveText(['Done']);
  expect(String(await admin.get(`${folder}/Done/final.txt`))).toBe('text');
});

test('items are dragged, pasted and downloaded', async ({ page, admin }) => {
  const [odd, away] = ['50% #1?.txt', unique('away')];
  const folder = await folderWith(admin, { 'In/x': '', [odd]: 'odd', [away]: 'far' });
  await signIn(page, admin, `/f/${folder}`);
  await row(page, away).dragTo(page.locator('a[href="/f/personal-files"]'));
  await page.getByRole('menuitem', { name: 'Move here' }).click();
  await expect(names(page)).toHaveText(['In', odd]);
  expect(String(await admin.get(`personal-files/${away}`))).toBe('far');
  await row(page, odd).dragTo(row(page, 'In'));
  await expect(names(page)).toHaveText(['In']);
  await row(page, 'In').dblclick();
  await row(page, odd).click();
  for (const key of ['Control+c', 'Backspace']) await page.keyboard.press(key);
  await expect(names(page)).toHaveText(['In']);
  await page.keyboard.press('Control+v');
  for (const [name, content] of [
    [odd, /^odd$/],
    ['In', /^PK.*50% #1/s],
  ] as const) {
    const [saved] = await Promise.all([
      page.waitForEvent('download'),
      choose(page, name, 'Download'),
    ]);
    expect((await (await saved.createReadStream()).toArray()).join('')).toMatch(content);
  }
});

test('favourites, locks and tags are shown and found @long', async ({ page, admin }) => {
  const [name, tag] = [unique('plan'), unique('tag').replace('-', '')];
  await signIn(page, admin, `/f/${await folderWith(admin, { [name]: '' })}`);
  await choose(page, name, 'Add to favourites');
  await choose(page, name, 'Details and tags');
  await page.getByLabel('Add a tag').pressSequentially(`${tag}\n`);
  await expect(row(page, name)).toContainText(tag);
  await choose(page, name, 'Lock');
  await expect(row(page, name)).toContainText('Locked by Administrator');
  await choose(page, name, 'Unlock');
  await expect(row(page, name)).not.toContainText('Locked');
  await page.getByRole('link', { name: 'Favourites' }).click();
  await expect(page.getByRole('grid', { name: 'Favourites' })).toContainText(name);
  await page.keyboard.type(`/${tag}\n`);
  await expect(page.getByRole('grid', { name: 'Results' })).toContainText(name);
});

test('previews show documents and run nothing in them', async ({ page, admin }) => {
  const attack = `<img src=x onerror="throw Error('ran')"><script>throw Error('ran')</script>`;
  const folder = await folderWith(admin, {
    '<img onerror>.md': `# Title\n\n[click](javascript:alert(1)) ![](http://x.test/a)\n\n${attack}`,
    'b.html': attack,
    'c.svg': '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7" onload="throw 1"/>',
    'd.pdf': `%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Count 1/Kids[3 0 R]>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 200 99]/Contents 4 0 R
/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>> endobj
4 0 obj <</Length 35>> stream
BT /F 20 Tf 9 40 Td (Bridge) Tj ET
endstream endobj
trailer <</Root 1 0 R>>`,
  });
  await signIn(page, admin, `/f/${folder}`);
  await page.getByRole('grid').press('Home');
  await page.keyboard.press('Space');
  const preview = page.getByRole('dialog');
  await expect(preview.getByRole('heading', { name: 'Title' })).toBeVisible();
  await expect(preview.locator('img, script, a[href]')).toHaveCount(0);
  await page.keyboard.press('ArrowRight');
  await expect(preview.locator('pre')).toHaveText(attack);
  await checkAccessibility(page);
  await page.keyboard.press('ArrowRight');
  await expect(preview.locator('img')).toHaveJSProperty('naturalWidth', 7);
  await page.keyboard.press('ArrowRight');
  await expect(preview.locator('.textLayer')).toHaveText('Bridge');
  await page.keyboard.press('Escape');
  await expect(page.getByRole('grid')).toBeFocused();
});

test.describe('on a phone', () => {
  test.use({ viewport: { width: 390, height: 844 }, hasTouch: true });

  test('places and commands can be reached', async ({ page, admin }) => {
    const name = `${'A long name '.repeat(9)}.txt`;
    await signIn(page, admin, `/f/${await folderWith(admin, { [`In/${name}`]: '' })}`);
    await row(page, 'In').tap();
    await expect(names(page)).toHaveText([name]);
    await checkAccessibility(page);
    for (const direction of ['rtl', 'ltr']) {
      await page.evaluate((direction) => (document.dir = direction), direction);
      expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
    }
    await button(page, `Actions for ${name}`).tap();
    await page.getByRole('menuitem', { name: 'Delete' }).tap();
    await expect(page.getByText('This folder is empty')).toBeVisible();
    await button(page, 'Menu').tap();
    await page.getByRole('link', { name: 'Recycle bin' }).tap();
    await expect(page.getByRole('navigation', { name: 'Main' })).toBeHidden();
  });
});

test('all but three items are deleted, and a right click elsewhere selects one @long', async ({
  page,
  admin,
}) => {
  const all = [...'abcdef'];
  const folder = await folderWith(admin, Object.fromEntries(all.map((name) => [`${name}/x`, ''])));
  await signIn(page, admin, `/f/${folder}`);
  await page.getByRole('grid').press('Control+a');
  for (const name of 'bdf') await row(page, name).click({ modifiers: ['Control'] });
  await page.keyboard.press('Delete');
  await expect(names(page)).toHaveText([...'bdf']);
  await row(page, 'b').click();
  await row(page, 'f').click({ button: 'right' });
  await expect(page.locator('[aria-selected=true] .file')).toHaveText(['f']);

  await page.goto(`/f/${folder}/a`);
  await expect(page.getByRole('main')).toContainText('Deleted by Administrator');
  await page.getByRole('link', { name: 'View or restore it' }).click();
  await expect(names(page)).toHaveText(['x']);
});

test('archives are listed, pictures compared, and results filtered @long', async ({
  page,
  admin,
}) => {
  const word = unique('pier').replace('-', '');
  const picture = (width: number) =>
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="7"/>`;
  const folder = await folderWith(admin, {
    [`${word}.svg`]: picture(7),
    [`In/${word}.txt`]: 'four',
  });
  await admin.put(`${folder}/${word}.svg`, Buffer.from(picture(9)));
  await signIn(page, admin, `/f/${folder}`);
  const [saved] = await Promise.all([
    page.waitForEvent('download'),
    choose(page, 'In', 'Download'),
  ]);
  await admin.put(
    `${folder}/In.zip`,
    Buffer.concat(await (await saved.createReadStream()).toArray()),
  );
  await choose(page, 'In.zip', 'Preview');
  await expect(page.locator('dialog td')).toContainText([`${word}.txt`, '4 B']);
  await checkAccessibility(page);
  await page.keyboard.press('Escape');

  await choose(page, `${word}.svg`, 'Versions');
  await button(page, 'Compare').click();
  await expect(page.getByAltText('Older')).toHaveJSProperty('naturalWidth', 7);
  await expect(page.getByAltText('Current')).toHaveJSProperty('naturalWidth', 9);
  await checkAccessibility(page);

  await page.goto(`/search?q=${word}`);
  await expect(names(page)).toHaveCount(2);
  await page.getByLabel('Kind', { exact: true }).selectOption('image');
  await expect(names(page)).toHaveText([`${word}.svg`]);
});
