<!-- The size, queue and earlier devices of one placement group. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { formatBytes, plural } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import { deviceName, type Status } from './cluster';

  let { path, status }: { path: string; status: Status } = $props();

  // Each answer makes the server read many records.
  const contents = resource((signal) => get<Schema<'PlacementContents'>>(path, { signal }), {
    everyMs: 10_000,
  });
  const amount = (chunks: number, bytes: number) =>
    `${plural(chunks, 'chunk')} · ${formatBytes(bytes)}`;
</script>

{#if contents.value}
  {const group = $derived(contents.value)}
  {const size = $derived(amount(group.chunks, group.bytes))}
  {const queue = $derived(amount(group.queued_chunks, group.queued_bytes))}
  <dt>{t`Size`}</dt>
  <dd>{group.is_estimate ? t`About ${size}` : size}</dd>
  <dt>{t`Queue`}</dt>
  <dd>
    {group.queue_at_least ? t`At least ${queue}` : group.queued_chunks ? queue : t`Nothing queued`}
  </dd>
  <dt>{t`Earlier devices`}</dt>
  <dd>
    {#each group.earlier_devices as { id, shards } (id)}<p>
        {deviceName(status, id)} · {t`${plural(shards, 'shard')} left`}
      </p>{:else}–{/each}
  </dd>
{/if}
{#if contents.error}
  <dt>{t`Size`}</dt>
  <dd><Problem error={contents.error} retry={contents.refresh} /></dd>
{/if}
