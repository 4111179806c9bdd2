<!-- Names the subject of a rule, such as `role:<id>` or `profile:admin`. -->
<script lang="ts">
  import { get, query } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import { userPath, type Role, type User } from './contacts';

  const NAMES: Record<string, string> = {
    '*': t`everyone`,
    'profile:admin': t`administrators`,
    'profile:standard': t`colleagues`,
    'profile:shared': t`external people`,
    'profile:anon': t`people who aren’t signed in`,
    'link:<.+>': t`visitors of public links`,
    'role:ROOT_GROUP': t`all colleagues`,
  };

  let props: { subject: string; withLogin?: boolean } = $props();
  const subject = $derived(props.subject);

  const name = resource(async (signal) => {
    if (subject.startsWith('policy:')) return t`people whose access uses this policy`;
    const id = /^(?:user|role):([\da-f-]{36})$/.exec(subject)?.[1];
    if (!id) return NAMES[subject] ?? subject.replace('user:', '');
    const { Label, UserRole, GroupRole } = await get<Role>(`/a/role/${id}`, { signal });
    if (GroupRole) {
      const wanted = { Queries: [{ Uuid: id, NodeType: 'GROUP' }] };
      const { Groups } = await query<Schema<'restUsersCollection'>>('/a/user', wanted, { signal });
      return Groups[0]?.FullPath?.slice(1) || Label;
    }
    if (!UserRole || !props.withLogin) return Label;
    const { Login } = await get<User>(userPath(id), { signal });
    return Login === Label ? Label : `${Label} (${Login})`;
  });
</script>

<bdi>{name.error ? t`somebody you can’t see` : (name.value ?? '…')}</bdi>
