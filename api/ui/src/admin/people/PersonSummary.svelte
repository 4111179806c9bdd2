<!-- A person's storage, and the order in which their groups and roles are merged. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatBytes, plural } from '../../core/format';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { KIND_NAMES } from '../../people/contacts';
  import Level from '../../ui/Level.svelte';
  import Loaded from '../../ui/Loaded.svelte';

  let props: { login: string } = $props();
  const path = $derived(`/a/skep/user/${encodeURIComponent(props.login)}/summary`);

  const summary = liveResource((signal) => get<Schema<'UserSummary'>>(path, { signal }));
</script>

<Loaded resource={summary}>
  {#snippet children({ Folders, Roles })}
    <section class="section">
      <h3>{t`Storage`}</h3>
      <ul class="people" aria-label={t`Storage`}>
        {#each Folders as { Workspace, Bytes, Files, QuotaBytes }}
          {const [used, quota] = $derived([Number(Bytes), Number(QuotaBytes)])}
          {const text = $derived(
            quota
              ? t`${formatBytes(used)} of ${formatBytes(quota)} used`
              : t`${formatBytes(used)} used`,
          )}
          <li>
            <span class="grow">
              <bdi>{Workspace}</bdi>
              <span class="detail">{text} · {plural(Number(Files), 'file')}</span>
              {#if quota}<Level thin value={used / quota} label={text} bad={used >= quota} />{/if}
            </span>
          </li>
        {:else}<li class="soft">{t`No workspace has a folder for each person.`}</li>{/each}
      </ul>
    </section>
    <section class="section">
      <h3>{t`Groups and roles`}</h3>
      <p class="small soft">{t`Later ones override earlier ones.`}</p>
      <ol class="people" aria-label={t`Groups and roles`}>
        {#each Roles as { Label, Kind }, index}
          <li>
            <span class="soft">{index + 1}</span>
            {#if Kind === 'person'}{t`Access given to this person`}{:else}<bdi>{Label}</bdi>
              <span class="chip chip-flat">{KIND_NAMES[Kind]}</span>{/if}
          </li>
        {/each}
      </ol>
    </section>
  {/snippet}
</Loaded>
