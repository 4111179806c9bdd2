// Choosing people: by name, by address, and through an input method.
import { test as withoutCluster } from '@playwright/test';
import { typedAddress } from '../src/people/typed-address';
import { choose, folderWith } from './support/files';
import { expect, signIn, test, unique } from './support/fixture';
import { press, submit } from './support/steps';

withoutCluster('an address is recognised however it is typed or pasted', () => {
  const email = 'lee@client.example';
  const forms = {
    ' lee@client.example. ': {},
    'MAILTO:lee@client.example': {},
    'ｌｅｅ＠ｃｌｉｅｎｔ．ｅｘａｍｐｌｅ': {},
    '<lee@client.example>;': {},
    'Kim, Lee <lee@client.example>': { name: 'Kim, Lee' },
    '"lee@home" <lee@client.example>, Bo <b@c.de>': { name: 'lee@home', rest: 'Bo <b@c.de>' },
    'lee@client.example b@c.de': { rest: 'b@c.de' },
  };
  for (const [text, more] of Object.entries(forms))
    expect.soft(typedAddress(text), text).toEqual({ email, name: '', rest: '', ...more });
  for (const text of ['lee', 'lee@client', '@client.example', 'lee@@client.example'])
    expect.soft(typedAddress(text), text).toBeUndefined();
});

test('nobody is picked unasked, and members show their logins', async ({ page, admin }) => {
  const login = unique('yuki');
  const name = `${unique('Y')} 山田`;
  const email = `${login}@example.org`;
  await admin.call('PUT', `/a/user/${login}`, { Attributes: { displayName: name, email } });
  await signIn(page, admin, `/f/${await folderWith(admin, { 'a.txt': '' })}`);
  await choose(page, 'a.txt', 'Share…');
  const picker = page.locator('dialog input[role=combobox]');
  const option = page.getByRole('option', { name });
  const logins = page.locator('dialog .people .detail').filter({ hasText: login });

  await picker.fill(name);
  await expect(option).toBeVisible();
  // Safari marks the key that ends a composition only by its code.
  for (const mark of [{ isComposing: true }, { keyCode: 229 }])
    for (const key of ['Enter', 'Escape']) await picker.dispatchEvent('keydown', { key, ...mark });
  await expect(picker).toHaveValue(name);

  await picker.fill('');
  await expect(option).toBeHidden();
  await picker.fill(email);
  await expect(option).toContainText(login);
  await picker.press('Enter');
  await expect(picker).toHaveValue(email);
  await picker.press('ArrowDown');
  await picker.press('Enter');
  await expect(logins).toHaveText([login]);
  await submit(page, 'Create cell', { Name: unique('Cell') });
  await press(page, 'Invite');
  await expect(logins).toHaveText([login]);
});
