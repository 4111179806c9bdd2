<script lang="ts">
  import { formatBytes } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Empty from '../../ui/Empty.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';
  import Table from '../../ui/Table.svelte';
  import { readBytes } from '../content';
  import type { Item } from '../item';
  import { zipMembers } from './zip';

  let { item }: { item: Item } = $props();

  const TAIL_BYTES = 4 << 20;
  const PAGE_SIZE = 100;

  let offset = $state(0);
  const members = resource(async (signal) =>
    zipMembers(
      await readBytes(item, TAIL_BYTES, signal, Math.max(0, item.size - TAIL_BYTES)),
      item.size,
    ),
  );
</script>

<Loaded resource={members}>
  {#snippet children(rows)}
    {#if rows}
      <Table
        label={t`Files`}
        columns={[t`Name`, t`Size`]}
        rows={rows.slice(offset, offset + PAGE_SIZE)}
      >
        {#snippet cells({ name, size })}<td><bdi>{name}</bdi></td><td>
            {size === undefined ? '–' : formatBytes(size)}
          </td>{/snippet}
      </Table>
      <Pager bind:offset size={PAGE_SIZE} total={rows.length} />
    {:else}<Empty
        icon="archive"
        title={t`This archive can’t be listed`}
        text={t`Download it to open it.`}
      />{/if}
  {/snippet}
</Loaded>
