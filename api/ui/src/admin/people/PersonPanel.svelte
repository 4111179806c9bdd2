<script lang="ts">
  import { del, get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatWhen } from '../../core/format';
  import { report } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { partyOf, type User } from '../../people/contacts';
  import { deviceOf } from '../../settings/device';
  import Loaded from '../../ui/Loaded.svelte';
  import SidePanel from '../../ui/SidePanel.svelte';
  import { lastSignInOf } from './accounts';
  import PersonAccess from './PersonAccess.svelte';
  import PersonSummary from './PersonSummary.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  const of = $derived(`user=${encodeURIComponent(user.Login)}`);
  const sessions = liveResource((signal) =>
    get<Schema<'SessionList'>>(`/a/skep/sessions?${of}`, { signal }),
  );
  const signOut = (id: string) =>
    report(t`The session wasn’t signed out`, () =>
      del(`/a/skep/sessions/${id}?${of}`).then(sessions.refresh),
    );
</script>

<SidePanel title={partyOf(user).Label} subtitle={user.Login} {onclose}>
  <PersonSummary login={user.Login} />
  <section class="section">
    <h3>{t`Access`}</h3>
    <PersonAccess login={user.Login} />
  </section>
  <section class="section">
    <h3>{t`Sessions`}</h3>
    <p class="small soft">{t`Last sign-in`}: {lastSignInOf(user)}</p>
    <Loaded resource={sessions}>
      {#snippet children({ Sessions })}
        <ul class="people" aria-label={t`Sessions`}>
          {#each Sessions as row (row.Uuid)}
            <li>
              <span class="grow">
                {deviceOf(row)}
                <span class="detail">
                  {row.Address} · {t`Signed in`}: {formatWhen(Number(row.SignedInAt))}
                </span>
                <span class="detail">{t`Last seen`}: {formatWhen(Number(row.LastSeenAt))}</span>
              </span>
              {#if row.Current}<span class="chip chip-flat">{t`this device`}</span>
              {:else}<button class="btn btn-s" onclick={() => signOut(row.Uuid)}>
                  {t`Sign out`}
                </button>{/if}
            </li>
          {:else}<li class="soft">{t`Not signed in anywhere.`}</li>{/each}
        </ul>
      {/snippet}
    </Loaded>
  </section>
</SidePanel>

<style>
  li {
    padding-block: var(--s1);
  }
</style>
