<!-- Names the subject of a rule, such as `role:<id>` or `profile:admin`. -->
<script lang="ts">
  import { get } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import type { Role } from './contacts';

  const NAMES: Record<string, string> = {
    '*': 'everyone',
    'profile:admin': 'administrators',
    'profile:standard': 'colleagues',
    'profile:shared': 'external people',
    'profile:anon': 'people who aren’t signed in',
    'link:<.+>': 'visitors of public links',
    'role:ROOT_GROUP': 'all colleagues',
  };

  let props: { subject: string } = $props();
  const subject = $derived(props.subject);

  const name = resource(async (signal) => {
    if (subject.startsWith('policy:')) return 'people whose access uses this policy';
    const id = /^(?:user|role):([\da-f-]{36})$/.exec(subject)?.[1];
    if (!id) return NAMES[subject] ?? subject.replace('user:', '');
    return (await get<Role>(`/a/role/${id}`, { signal })).Label;
  });
</script>

<bdi>{name.error ? 'somebody you can’t see' : (name.value ?? '…')}</bdi>
