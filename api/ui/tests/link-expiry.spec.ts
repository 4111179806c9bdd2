import { choose, folderWith } from './support/files';
import { expect, signIn, test } from './support/fixture';
import { createLink } from './support/shares';
import { chooseAction, fill, press, submit } from './support/steps';

const RULES = '/a/skep/share/rules';

test.use({ timezoneId: 'America/Los_Angeles' });
test.beforeEach(({ admin }) => admin.call('PUT', RULES, { LinkDaysMax: 7 }));
test.afterEach(({ admin }) => admin.call('PUT', RULES, { LinkDaysMax: 0 }));

test('the last day that the dialog offers is accepted @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await signIn(page, ana, `/f/${await folderWith(ana, { deck: '', pier: '' })}`);
  await choose(page, 'deck', 'Public link…');
  const expires = page.getByLabel('Expires');
  await expect(expires).toHaveAttribute('max');
  await expires.fill((await expires.getAttribute('max'))!);
  await press(page, 'Create link');
  await submit(page, 'Done');

  // 7 November has 25 hours, and so ends half an hour after the limit.
  await page.clock.setFixedTime('2027-11-01T00:30:00-07:00');
  await choose(page, 'pier', 'Public link…');
  await expect(expires).toHaveAttribute('max', '2027-11-06');
});

test('a link whose end the server has chosen can be edited @long', async ({ page, admin }) => {
  const ana = await admin.createUser('Ana');
  await createLink(ana, `${await folderWith(ana, { deck: '' })}/deck`, ['Download']);
  await signIn(page, ana, '/links');
  await chooseAction(page, 'deck', 'Edit link');
  await expect(page.getByLabel('Expires')).toHaveAttribute('max');
  await fill(page, { 'Max. downloads': '3' });
  await press(page, 'Save link');
  await submit(page, 'Done');
});
