<script lang="ts">
  import { formatBytes } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import EncodingField from '../../ui/EncodingField.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Pager from '../../ui/Pager.svelte';
  import Table from '../../ui/Table.svelte';
  import { readBytes, readStream } from '../content';
  import { extensionOf, type Item } from '../item';
  import { decodeNames, NAME_ENCODINGS } from './archive-names';
  import NoPreview from './NoPreview.svelte';
  import { offerPrint } from './printing.svelte';
  import { tarMembers } from './tar';
  import { zipMembers } from './zip';

  let { item }: { item: Item } = $props();

  const TAIL_BYTES = 4 << 20;
  const PAGE_SIZE = 100;

  const sizeText = (size?: number) => (size === undefined ? '–' : formatBytes(size));

  let offset = $state(0);
  let chosen = $state('');
  const members = resource((signal) => (extensionOf(item) === 'zip' ? ofZip : ofTar)(signal));
  const stored = $derived(members.value?.rows ?? []);
  const { names, encoding } = $derived(
    decodeNames(
      stored.map(({ name }) => name),
      chosen,
    ),
  );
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
      for (const text of [name, sizeText(size)]) row.insertCell().append(text);
    }
    return table;
  }

  async function ofZip(signal: AbortSignal) {
    const tail = await readBytes(item, TAIL_BYTES, signal, Math.max(0, item.size - TAIL_BYTES));
    return { rows: zipMembers(tail, item.size), isComplete: true };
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
      <EncodingField used={encoding} offered={NAME_ENCODINGS} bind:chosen />
      <Table
        label={t`Files`}
        columns={[t`Name`, t`Size`]}
        rows={files.slice(offset, offset + PAGE_SIZE)}
      >
        {#snippet cells({ name, size })}<td><bdi>{name}</bdi></td><td>
            {sizeText(size)}
          </td>{/snippet}
      </Table>
      <Pager bind:offset size={PAGE_SIZE} total={rows.length} />
    {:else}<NoPreview {item} title={t`This archive can’t be listed`} />{/if}
  {/snippet}
</Loaded>
