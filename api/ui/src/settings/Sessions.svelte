<script lang="ts">
  import { del, get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { formatWhen } from '../core/format';
  import { report } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Loaded from '../ui/Loaded.svelte';
  import Table from '../ui/Table.svelte';
  import { deviceOf } from './device';

  const sessions = liveResource((signal) =>
    get<Schema<'SessionList'>>('/a/skep/sessions', { signal }),
  );
  const signOut = (path: string) =>
    report(t`The session wasn’t signed out`, () => del(path).then(sessions.refresh));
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
