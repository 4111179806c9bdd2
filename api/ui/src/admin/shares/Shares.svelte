<!-- Everybody's links, cells and public buckets, for administrators and auditors. -->
<script lang="ts">
  import { liveResource } from '../../core/changes.svelte';
  import { formatDate, formatList } from '../../core/format';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import Tabs from '../../ui/Tabs.svelte';
  import State from '../State.svelte';
  import { actionsOn, exportShares, readPageAt, type Page, type ShareRow } from './report';

  const NAMES_MAX = 3;
  const TYPES = [
    { id: 'ANY', label: t`All` },
    { id: 'LINKS', label: t`Public links` },
    { id: 'CELLS', label: t`Cells` },
  ];
  const KINDS = { link: t`Public link`, cell: t`Cell`, bucket: t`Public S3 bucket` };
  const VERBS: Record<string, string> = { read: t`view`, download: t`download`, add: t`upload` };

  const filter = $state({
    ShareType: 'ANY',
    Owner: '',
    NoPassword: false,
    NoEnd: false,
    WithExternals: false,
  });
  /** Another filter starts again at the first page. */
  let position = $derived({ filter: { ...filter }, index: 0, cursors: [''] });
  let isExporting = $state(false);

  const turnTo = (index: number) => (position = { ...position, index });
  const page = liveResource(async (signal) => {
    const found = await readPageAt(position, signal);
    if (found.index < position.index) turnTo(found.index);
    return found.page;
  });
  const menu = (row: ShareRow) => ({ name: row.Label, entries: actionsOn(row) });

  function some(names: string[]) {
    const more = names.length - NAMES_MAX;
    return [...names.slice(0, NAMES_MAX), ...(more > 0 ? [t`and ${more} more`] : [])].join(', ');
  }

  async function save() {
    isExporting = true;
    await exportShares({ ...filter });
    isExporting = false;
  }
</script>

<Screen title={t`All shares`}>
  {#snippet actions()}<button class="btn" disabled={isExporting} onclick={save}>
      <Icon name="download" />{t`Export`}
    </button>{/snippet}
  {#snippet tabs()}<Tabs
      label={t`Kinds of shares`}
      tabs={TYPES}
      bind:value={filter.ShareType}
    />{/snippet}
  <div class="line wrap">
    <label class="search">
      <Icon name="filter" small /><input
        aria-label={t`Owner`}
        placeholder={t`Username of the owner`}
        onchange={({ currentTarget }) => (filter.Owner = currentTarget.value.trim())}
      />
    </label>
    <Checkbox label={t`No password`} bind:checked={filter.NoPassword} />
    <Checkbox label={t`No end`} bind:checked={filter.NoEnd} />
    <Checkbox label={t`External members`} bind:checked={filter.WithExternals} />
  </div>
  <Loaded resource={page}>
    {#snippet children({ Shares, Cursor }: Page)}
      {#if !page.error}
        <Table
          label={t`All shares`}
          columns={[t`Name`, t`Owner`, t`Access`, t`Ends`]}
          rows={Shares}
          empty={t`No share matches.`}
          menu={session.user.admin ? menu : undefined}
        >
          {#snippet cells(row: ShareRow)}
            <td>
              <span class="line">
                <Icon name={row.Kind === 'cell' ? 'cell' : 'link'} label={KINDS[row.Kind]} />
                <span>
                  <bdi class="strong">{row.Label}</bdi>
                  <bdi class="detail">{some(row.Paths)}</bdi>
                </span>
              </span>
            </td>
            <td>
              <bdi>{row.OwnerName || '–'}</bdi>
              {#if row.Owner !== row.OwnerName}<span class="detail">{row.Owner}</span>{/if}
            </td>
            <td>
              {#if row.Kind === 'cell'}
                {some(row.Members) || '–'}
                {#if row.ExternalMembers.length}<span class="detail">
                    {t`External: ${some(row.ExternalMembers)}`}
                  </span>{/if}
              {:else}
                {t`Visitors can ${formatList(row.Rights.map((right) => VERBS[right]))}`}
                <span class="detail">{row.HasPassword ? t`With a password` : t`No password`}</span>
              {/if}
            </td>
            <td>
              {row.EndsAt ? formatDate(row.EndsAt) : t`No end`}
              {#if row.Ended}<State tone="warn" text={t`ended`} />{/if}
            </td>
          {/snippet}
        </Table>
      {/if}
      {#if Cursor || position.index}
        <div class="line small soft">
          <IconButton
            icon="left"
            label={t`Previous page`}
            disabled={!position.index}
            onclick={() => turnTo(position.index - 1)}
          />
          {t`Page ${position.index + 1}`}
          <IconButton
            icon="right"
            label={t`Next page`}
            disabled={!Cursor}
            onclick={() => turnTo(position.index + 1)}
          />
        </div>
      {/if}
    {/snippet}
  </Loaded>
</Screen>

<style>
  .wrap {
    gap: var(--s2) var(--s4);
  }
</style>
