<!-- A table whose rows can have a menu. In a narrow window, rows become labelled values. -->
<script lang="ts" generics="Row">
  import type { Snippet } from 'svelte';
  import type { MenuEntry } from '../core/overlays.svelte';
  import { openMenu } from '../core/overlays.svelte';
  import { t } from '../language/language';
  import IconButton from './IconButton.svelte';

  interface Props {
    label: string;
    columns: string[];
    rows: Row[];
    cells: Snippet<[Row]>;
    empty?: string;
    menu?: (row: Row) => { name: string; entries: (MenuEntry | false)[] };
  }
  let {
    label,
    columns,
    rows,
    cells,
    empty = t`There is nothing here yet.`,
    menu,
  }: Props = $props();

  function labelCells(row: HTMLTableRowElement) {
    columns.forEach(
      (column, index) => index && row.cells[index]?.setAttribute('data-label', column),
    );
  }
</script>

{#if rows.length}
  <table aria-label={label}>
    <thead>
      <tr>
        {#each columns as column}<th>{column}</th>{/each}{#if menu}<th>
            <span class="unseen">{t`Actions`}</span>
          </th>{/if}
      </tr>
    </thead>
    <tbody>
      {#each rows as row}
        <tr {@attach labelCells}>
          {@render cells(row)}
          {#if menu}
            {const { name, entries } = $derived(menu(row))}
            <td class="actions">
              {#if entries.some(Boolean)}
                <IconButton
                  icon="more"
                  label={t`Actions for ${name}`}
                  aria-haspopup="menu"
                  onclick={(event) =>
                    openMenu(event, name, [entries.filter((entry) => entry !== false)])}
                />
              {/if}
            </td>
          {/if}
        </tr>
      {/each}
    </tbody>
  </table>
{:else}
  <p class="soft">{empty}</p>
{/if}

<style>
  tbody tr {
    block-size: 48px;
    overflow-wrap: anywhere;
  }
  tr:has(:global([aria-current='true'])) {
    background: var(--accent-soft);
  }
  .actions {
    inline-size: var(--control);
    padding: 0;
  }
  @media (width < 900px) {
    thead {
      display: none;
    }
    tbody tr {
      position: relative;
      display: flex;
      flex-wrap: wrap;
      gap: 3px var(--s5);
      block-size: auto;
      padding-block: 10px;
      padding-inline-end: 44px;
      border-block-start: 1px solid var(--line-hair);
    }
    tr :global(td) {
      padding: 0;
      border: 0;
    }
    tr :global(td:is(:first-child, :has(ol))) {
      flex-basis: 100%;
    }
    tr :global(td:empty) {
      display: none;
    }
    tr :global(td[data-label]:not(:empty)::before) {
      content: attr(data-label) ': ';
      color: var(--text-faint);
    }
    .actions {
      position: absolute;
      inset-block-start: 2px;
      inset-inline-end: 0;
    }
  }
</style>
