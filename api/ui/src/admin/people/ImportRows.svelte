<!-- The rows of an import as the server has understood them, with the values that they replace. -->
<script lang="ts">
  import { ApiError, messageOf } from '../../core/errors';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Table from '../../ui/Table.svelte';

  type Row = Schema<'skepCheckedImportRow'>;

  interface Props {
    rows: Row[];
    existing: Schema<'skepImportedAccount'>[];
    missingGroups: string[];
  }
  let { rows, existing, missingGroups }: Props = $props();

  const accounts = $derived(new Map(existing.map((account) => [account.Line, account])));

  const groupOf = (path = '') => path.replace(/^\/(.+?)\/?$/, '$1');

  /** Returns the name, address and group. `was` is set if the row replaces the account's value. */
  function valuesOf({ Line, Attributes, GroupPath }: Row) {
    const account = accounts.get(Line);
    return [
      [Attributes.displayName, account?.Name],
      [Attributes.email, account?.Email],
      [groupOf(GroupPath), account && groupOf(account.GroupPath)],
    ].map(([is, was]) => ({ is, was: is && is !== was ? was : undefined }));
  }

  const changesOf = (row: Row) => valuesOf(row).filter(({ was }) => was !== undefined).length;

  /** Problems come first, then new addresses. The more a row replaces, the likelier it is a mix-up. */
  const weightOf = (row: Row) =>
    (row.Problem ? 8 : 0) + (accounts.get(row.Line)?.GetsAddress ? 4 : 0) + changesOf(row);

  const awaitsGroup = ({ Problem }: Row) =>
    missingGroups.some((path) => Problem?.startsWith(`the user group ${path}:`));

  function outcomeOf(row: Row) {
    if (awaitsGroup(row)) return t`New group`;
    if (row.Problem) return messageOf(new ApiError(400, { Detail: row.Problem }));
    if (row.CreateOnly) return row.Password ? t`New, with a password` : t`New, without a password`;
    if (!changesOf(row)) return t`No change`;
    return t`Changes the account of ${accounts.get(row.Line)?.Name || row.Login}`;
  }
</script>

<Table
  label={t`People`}
  columns={[t`Username`, t`Line`, t`Name`, t`Email`, t`Group`, t`Result`]}
  rows={rows.toSorted((one, other) => weightOf(other) - weightOf(one))}
>
  {#snippet cells(row: Row)}
    <td class="strong">{row.Login}</td>
    <td>{row.Line}</td>
    {#each valuesOf(row) as { is, was }, column (column)}
      <td>
        {is}{#if was !== undefined}<span class="detail replaced">
            {was ? t`Replaces ${was}` : t`Had none`}
          </span>{/if}
      </td>
    {/each}
    <td class={{ wrong: row.Problem && !awaitsGroup(row) }}>{outcomeOf(row)}</td>
  {/snippet}
</Table>

<style>
  .wrong {
    max-inline-size: 280px;
    color: var(--bad-text);
  }
  .replaced {
    color: var(--warn-text);
  }
</style>
