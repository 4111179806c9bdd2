<script lang="ts">
  import { del, get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { formatWhen } from '../core/format';
  import { report } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Loaded from '../ui/Loaded.svelte';
  import Table from '../ui/Table.svelte';

  // Browsers also name the ones that they descend from, so the order matters.
  const BROWSERS = { 'Edg/': 'Edge', Firefox: 'Firefox', Chrome: 'Chrome', Safari: 'Safari' };
  const SYSTEMS = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux'];

  const sessions = liveResource((signal) =>
    get<Schema<'SessionList'>>('/a/skep/sessions', { signal }),
  );
  const signOut = (path: string) =>
    report(t`The session wasn’t signed out`, () => del(path).then(sessions.refresh));

  function deviceOf({ UserAgent, Client }: { UserAgent: string; Client: string }) {
    const browser = Object.entries(BROWSERS).find(([mark]) => UserAgent.includes(mark))?.[1];
    const system = SYSTEMS.find((name) => UserAgent.includes(name));
    return browser && system
      ? t`${browser} on ${system}`
      : UserAgent || Client || t`Unknown device`;
  }
</script>

<div class="line">
  <p class="grow soft">{t`You are signed in on these devices.`}</p>
  <button class="btn" onclick={() => signOut('/a/skep/sessions')}>{t`Sign out all others`}</button>
</div>
<Loaded resource={sessions}>
  {#snippet children({ Sessions })}
    <Table
      label={t`Sessions`}
      columns={[t`Device`, t`IP address`, t`Signed in`, t`Last seen`]}
      rows={Sessions}
      menu={(row) => ({
        name: deviceOf(row),
        entries: [
          !row.Current && {
            label: t`Sign out`,
            icon: 'key',
            run: () => signOut(`/a/skep/sessions/${row.Uuid}`),
          },
        ],
      })}
    >
      {#snippet cells(row)}
        <td>
          <b class="strong">{deviceOf(row)}</b>
          {#if row.Current}<span class="chip chip-flat">{t`this device`}</span>{/if}
        </td>
        <td>{row.Address}</td><td>{formatWhen(Number(row.SignedInAt))}</td><td>
          {formatWhen(Number(row.LastSeenAt))}
        </td>
      {/snippet}
    </Table>
  {/snippet}
</Loaded>
