<script lang="ts">
  import { formatList, formatNumber } from '../../core/format';
  import { t } from '../../language/language';
  import Table from '../../ui/Table.svelte';
  import { nameOf, sum, type Status } from '../cluster/cluster';
  import State from '../State.svelte';
  import LastError from './LastError.svelte';

  const PROTOCOLS: Record<string, string[]> = {
    rest: ['REST', t`Serves this page, apps and scripts`],
    webdav: ['WebDAV', t`Serves network drives and file transfers`],
    s3: ['S3', t`Serves backup and data tools`],
    events: ['WebSocket', t`Sends live changes and chat messages`],
  };

  let { rows, status }: { rows: Status['protocols']; status: Status } = $props();
</script>

<Table
  label={t`Protocols`}
  columns={[t`Protocol`, t`State`, t`Open now`, t`Requests since start`, t`Server errors`]}
  rows={[...Map.groupBy(rows, ({ name }) => name).values()]}
>
  {#snippet cells(reports)}
    {const [name, purpose] = $derived(PROTOCOLS[reports[0].name])}
    {const offline = $derived(
      reports.filter(({ state }) => state === 'silent').map(({ node }) => nameOf(status, node)),
    )}
    {const rate = $derived(sum(reports, (report) => report.rate_per_second))}
    <td class="strong">
      {name}<span class="detail">{purpose}</span>
      <LastError {reports} {status} />
    </td>
    <td>
      {#if offline.length}<State
          tone={offline.length < reports.length ? 'warn' : 'bad'}
          text={t`offline on ${formatList(offline)}`}
        />{:else}<State tone="good" text={t`running`} />{/if}
    </td>
    <td>{formatNumber(sum(reports, (report) => report.open))}</td>
    <td>
      {formatNumber(sum(reports, (report) => report.requests))}
      {#if rate}<span class="detail">{formatNumber(rate)}/s</span>{/if}
    </td>
    <td>{formatNumber(sum(reports, (report) => report.errors))}</td>
  {/snippet}
</Table>
