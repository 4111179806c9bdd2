<script lang="ts">
  import { del, get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { formatWhen } from '../core/format';
  import { report } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import Loaded from '../ui/Loaded.svelte';
  import Table from '../ui/Table.svelte';

  // Browsers also name the ones that they descend from, so the order matters.
  const BROWSERS = { 'Edg/': 'Edge', Firefox: 'Firefox', Chrome: 'Chrome', Safari: 'Safari' };
  const SYSTEMS = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux'];

  const sessions = liveResource((signal) =>
    get<Schema<'SessionList'>>('/a/skep/sessions', { signal }),
  );
  const signOut = (path: string) =>
    report('The session wasn’t signed out', () => del(path).then(sessions.refresh));

  function deviceOf({ UserAgent, Client }: { UserAgent: string; Client: string }) {
    const browser = Object.entries(BROWSERS).find(([mark]) => UserAgent.includes(mark))?.[1];
    const system = SYSTEMS.find((name) => UserAgent.includes(name));
    return browser && system ? `${browser} on ${system}` : UserAgent || Client || 'Unknown device';
  }
</script>

<div class="line">
  <p class="grow soft">You are signed in on these devices.</p>
  <button class="btn" onclick={() => signOut('/a/skep/sessions')}>Sign out all others</button>
</div>
<Loaded resource={sessions}>
  {#snippet children({ Sessions })}
    <Table
      label="Sessions"
      columns={['Device', 'IP address', 'Signed in', 'Last seen']}
      rows={Sessions}
      menu={(row) => ({
        name: deviceOf(row),
        entries: [
          !row.Current && {
            label: 'Sign out',
            icon: 'key',
            run: () => signOut(`/a/skep/sessions/${row.Uuid}`),
          },
        ],
      })}
    >
      {#snippet cells(row)}
        <td>
          <b class="strong">{deviceOf(row)}</b>
          {#if row.Current}<span class="chip chip-flat">this device</span>{/if}
        </td>
        <td>{row.Address}</td><td>{formatWhen(Number(row.SignedInAt))}</td><td>
          {formatWhen(Number(row.LastSeenAt))}
        </td>
      {/snippet}
    </Table>
  {/snippet}
</Loaded>
