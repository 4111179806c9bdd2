<script lang="ts">
  import { formatBytes } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';
  import Table from '../../ui/Table.svelte';
  import { inBlocks } from '../../upload/extract/blocks';
  import { ZipFault } from '../../upload/extract/fault';
  import { membersOf } from '../../upload/extract/table';
  import { readStream } from '../content';
  import { extensionOf, type Item } from '../item';
  import { decodeNames, notUnicode } from './archive-names';
  import NameEncoding from './NameEncoding.svelte';
  import NoPreview from './NoPreview.svelte';
  import { offerPrint } from './printing.svelte';
  import { tarMembers } from './tar';

  let { item }: { item: Item } = $props();

  const PAGE_SIZE = 100;

  let offset = $state(0);
  let chosen = $state('');
  const members = resource((signal) => (extensionOf(item) === 'zip' ? ofZip : ofTar)(signal));
  const stored = $derived(members.value?.rows ?? []);
  const storedNames = $derived(stored.map(({ name }) => name));
  const unclear = $derived(notUnicode(storedNames).at(0));
  const names = $derived(decodeNames(storedNames, chosen));
  const files = $derived(stored.map(({ size }, index) => ({ name: names[index], size })));

  $effect(() => (files.length ? offerPrint({ make: wholeList }) : undefined));

  function wholeList() {
    const table = document.createElement('table');
    table
      .createCaption()
      .append(item.name, members.value?.isComplete ? '' : ` · ${t`This is only the beginning.`}`);
    const body = table.createTBody();
    for (const { name, size } of files) {
      const row = body.appendChild(document.createElement('tr'));
      for (const text of [name, formatBytes(size)]) row.insertCell().append(text);
    }
    return table;
  }

  async function ofZip(signal: AbortSignal) {
    try {
      const rows = [];
      for await (const { kind, name, size } of membersOf(inBlocks(item, signal), item.size))
        if (kind !== 'folder') rows.push({ name, size });
      return { rows, isComplete: true };
    } catch (error) {
      if (error instanceof ZipFault) return { rows: null, isComplete: true };
      throw error;
    }
  }

  async function ofTar(signal: AbortSignal) {
    const stream = await readStream(item, signal);
    const isPlain = extensionOf(item) === 'tar';
    return tarMembers(isPlain ? stream : stream.pipeThrough(new DecompressionStream('gzip')));
  }
</script>

<Loaded resource={members}>
  {#snippet children({ rows, isComplete })}
    {#if rows}
      {#if !isComplete}<p class="note is-warn">
          {t`Only the beginning of this archive was read. Download it to see everything.`}
        </p>{/if}
      {#if unclear}<NameEncoding example={unclear} bind:chosen />{/if}
      <Table
        label={t`Files`}
        columns={[t`Name`, t`Size`]}
        rows={files.slice(offset, offset + PAGE_SIZE)}
      >
        {#snippet cells({ name, size })}<td><bdi>{name}</bdi></td><td>
            {formatBytes(size)}
          </td>{/snippet}
      </Table>
      <Pager bind:offset size={PAGE_SIZE} total={rows.length} />
    {:else}<NoPreview {item} title={t`This archive can’t be listed`} />{/if}
  {/snippet}
</Loaded>
