<!-- The rows of an import as the server has understood them. Those with a problem come first. -->
<script lang="ts">
  import { ApiError, messageOf } from '../../core/errors';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Table from '../../ui/Table.svelte';

  type Row = Schema<'skepCheckedImportRow'>;

  let { rows }: { rows: Row[] } = $props();

  function outcomeOf({ Problem, CreateOnly, Password }: Row) {
    if (Problem) return messageOf(new ApiError(400, { Detail: Problem }));
    if (!CreateOnly) return t`Changes the account`;
    return Password ? t`New, with a password` : t`New, without a password`;
  }
</script>

<Table
  label={t`People`}
  columns={[t`Username`, t`Line`, t`Name`, t`Email`, t`Group`, t`Result`]}
  rows={rows.toSorted((one, other) => Number(!one.Problem) - Number(!other.Problem))}
>
  {#snippet cells(row: Row)}
    <td class="strong">{row.Login}</td>
    <td>{row.Line}</td>
    <td>{row.Attributes.displayName}</td>
    <td>{row.Attributes.email}</td>
    <td>{row.GroupPath.slice(1) || row.GroupPath}</td>
    <td class={{ wrong: row.Problem }}>{outcomeOf(row)}</td>
  {/snippet}
</Table>

<style>
  .wrong {
    max-inline-size: 280px;
    color: var(--bad-text);
  }
</style>
