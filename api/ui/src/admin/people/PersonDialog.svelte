<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { plural } from '../../core/format';
  import { randomPassword } from '../../core/forms';
  import { report, toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import { listRoles, partyOf, PROFILES, userPath, type User } from '../../people/contacts';
  import { invitePath, isMailOn, tellIfInvitedAgain } from '../../people/invitations';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Problem from '../../ui/Problem.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { refuseIfChanged, send, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { DISABLED, groupOptions, listGroups, locksOf } from './accounts';
  import MailIsOff from './MailIsOff.svelte';

  let { user, onclose }: { user?: User; onclose: () => void } = $props();

  const { displayName = '', email = '', profile = 'standard', ...stored } = user?.Attributes ?? {};
  const attributes = $state({ displayName, email, profile });
  const form = $state({
    login: user?.Login ?? '',
    password: user ? '' : randomPassword(),
    group: user?.GroupPath ?? '/',
    quota: Number(stored['skep:quota_bytes'] ?? 0),
    locks: locksOf(user),
  });
  const rolesOf = (user?: User) =>
    user?.Roles?.filter((role) => !role.UserRole && !role.GroupRole).map(({ Uuid }) => Uuid) ?? [];
  const storedRoles = rolesOf(user);
  let roleIds = $state.raw(storedRoles);

  const groups = resource(listGroups);
  const roles = resource(listRoles);
  const roleNames = $derived(
    Object.fromEntries(roles.value?.map(({ Uuid, Label }) => [Uuid, Label]) ?? []),
  );
  const order = $derived(roleIds.flatMap((id) => roleNames[id] ?? []));

  const mail = liveResource(async (signal) => (user ? undefined : isMailOn(signal)));
  let wantsInvitation = $state(true);
  const canInvite = $derived(!!mail.value && !!attributes.email && !form.locks.includes(DISABLED));
  const invites = $derived(canInvite && wantsInvitation);

  const allButLocks = () => JSON.stringify([attributes, { ...form, locks: [] }, roleIds]);
  const unedited = allButLocks();

  const calls = $derived.by((): Call[] => {
    const locks = JSON.stringify(form.locks);
    // This is sent without a revision, or users could prevent it by editing their own accounts.
    const disables = form.locks.includes(DISABLED) && !locksOf(user).includes(DISABLED);
    if (user && disables && allButLocks() === unedited)
      return [['PUT', userPath(user.Login), { Uuid: user.Uuid, Attributes: { locks } }]];
    const Attributes = {
      ...attributes,
      locks: user && locks === JSON.stringify(locksOf(user)) ? undefined : locks,
      'skep:quota_bytes': String(form.quota),
      'skep:revision': stored['skep:revision'],
    };
    const account: Call = [
      'PUT',
      userPath(form.login),
      {
        Uuid: user?.Uuid,
        CreateOnly: !user,
        GroupPath: form.group,
        Password: (!invites && form.password) || undefined,
        Attributes,
        Roles: roleIds === storedRoles ? undefined : roleIds.map((Uuid) => ({ Uuid })),
      },
    ];
    return invites ? [account, ['POST', invitePath(form.login), {}]] : [account];
  });

  async function onsubmit() {
    const [account, invitation] = calls;
    if (user && roleIds !== storedRoles)
      refuseIfChanged(storedRoles, rolesOf(await get<User>(userPath(user.Login))));
    const saved = await send<User>([account]);
    if (user) await tellIfInvitedAgain(user, saved);
    // The account exists now, so the form must not be sent again.
    if (invitation)
      await report(t`The invitation wasn’t sent`, async () => {
        await send([invitation]);
        toast(t`${plural(1, 'invitation is', 'invitations are')} on the way`);
      });
  }
</script>

<ChangeDialog
  title={user ? partyOf(user).Label : t`New person`}
  action={user ? t`Save account` : t`Create account`}
  {calls}
  {onsubmit}
  values={calls}
  {onclose}
>
  <div class="two">
    <TextField label={t`Name`} bind:value={attributes.displayName} />
    <TextField label={t`Username`} required readonly={!!user} bind:value={form.login} />
    <TextField label={t`Email`} type="email" bind:value={attributes.email} />
    {#if user?.Uuid !== session.user.id && !stored['skep:connector'] && !invites}<TextField
        label={t`Password`}
        placeholder={user && t`Unchanged`}
        bind:value={form.password}
      />{/if}
  </div>
  {#if mail.value === false}<MailIsOff />
  {:else if canInvite}<Checkbox
      label={t`Send an invitation`}
      hint={t`They choose their own password.`}
      bind:checked={wantsInvitation}
    />
  {:else if mail.value && !attributes.email}<p class="small soft">
      {t`With an email address, you can send an invitation instead of a password.`}
    </p>{/if}
  {#if stored['skep:connector']}<p class="small soft">
      {t`The connector ${stored['skep:connector']} overwrites the name, the email address and its own roles.`}
    </p>{/if}
  <div class="three">
    <SelectField
      label={t`Group`}
      options={groupOptions(groups.value ?? [form.group])}
      bind:value={form.group}
    />
    <SelectField label={t`Profile`} options={PROFILES} bind:value={attributes.profile} />
    <AmountField label={t`Quota`} unit="GB" bind:value={form.quota} />
  </div>
  <Problem error={groups.error ?? roles.error} />
  {#if roles.value?.length}<Checkboxes
      label={t`Roles`}
      options={roleNames}
      bind:value={roleIds}
    />{/if}
  {#if order.length > 1}<p class="small soft">
      {t`Later roles override earlier ones: ${order.join(' › ')}.`}
    </p>{/if}
  <Checkboxes
    label={t`Sign-in`}
    options={{
      [DISABLED]: t`Disabled`,
      ...(!user && !invites && { pass_change: t`Must choose a new password` }),
    }}
    bind:value={form.locks}
  />
</ChangeDialog>
