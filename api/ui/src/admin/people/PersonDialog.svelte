<script lang="ts">
  import { randomPassword } from '../../core/forms';
  import { resource } from '../../core/resource.svelte';
  import { session } from '../../core/session.svelte';
  import { listRoles, partyOf, PROFILES, userPath, type User } from '../../people/contacts';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Problem from '../../ui/Problem.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { DISABLED, groupOptions, listGroups, locksOf } from './accounts';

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
  const storedRoles =
    user?.Roles?.filter((role) => !role.UserRole && !role.GroupRole).map(({ Uuid }) => Uuid) ?? [];
  let roleIds = $state.raw(storedRoles);

  const groups = resource(listGroups);
  const roles = resource(listRoles);
  const roleNames = $derived(
    Object.fromEntries(roles.value?.map(({ Uuid, Label }) => [Uuid, Label]) ?? []),
  );
  const order = $derived(roleIds.flatMap((id) => roleNames[id] ?? []));

  const calls = $derived.by(() => {
    const Attributes = {
      ...attributes,
      locks: JSON.stringify(form.locks),
      'skep:quota_bytes': String(form.quota),
      'skep:revision': stored['skep:revision'],
    };
    const account: Call = [
      'PUT',
      userPath(form.login),
      {
        CreateOnly: !user,
        GroupPath: form.group,
        Password: form.password || undefined,
        Attributes,
      },
    ];
    const assignment: Call = [
      'PUT',
      `/a/user/roles/${encodeURIComponent(form.login)}`,
      { Roles: roleIds.map((Uuid) => ({ Uuid })) },
    ];
    return roleIds === storedRoles ? [account] : [account, assignment];
  });
</script>

<ChangeDialog
  title={user ? partyOf(user).Label : 'New person'}
  action={user ? 'Save account' : 'Create account'}
  {calls}
  {onclose}
>
  <div class="two">
    <TextField label="Name" bind:value={attributes.displayName} />
    <TextField label="Username" required readonly={!!user} bind:value={form.login} />
    <TextField label="Email" type="email" bind:value={attributes.email} />
    {#if user?.Uuid !== session.user.id}<TextField
        label="Password"
        placeholder={user && 'Unchanged'}
        bind:value={form.password}
      />{/if}
  </div>
  <div class="three">
    <SelectField
      label="Group"
      options={groupOptions(groups.value ?? [form.group])}
      bind:value={form.group}
    />
    <SelectField label="Profile" options={PROFILES} bind:value={attributes.profile} />
    <AmountField label="Quota" unit="GB" bind:value={form.quota} />
  </div>
  <Problem error={groups.error ?? roles.error} />
  {#if roles.value?.length}<Checkboxes
      label="Roles"
      options={roleNames}
      bind:value={roleIds}
    />{/if}
  {#if order.length > 1}<p class="small soft">
      Later roles override earlier ones: {order.join(', then ')}.
    </p>{/if}
  <Checkboxes
    label="Sign-in"
    options={{
      [DISABLED]: 'Disabled',
      ...(!user && { pass_change: 'Must choose a new password' }),
    }}
    bind:value={form.locks}
  />
</ChangeDialog>
