<!-- Shows the counts, leftovers and first changes of a preview or an undo, around its buttons. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { formatNumber, plural } from '../core/format';
  import { itemUrl } from '../core/router.svelte';
  import { labelOf, locationOf } from '../files/item';
  import { t } from '../language/language';
  import { refusalText } from '../language/server';
  import Icon from '../ui/Icon.svelte';
  import type { UndoReport } from './jobs';

  type Left = UndoReport['Conflicts'][number];

  let { report, isStale, children }: { report: UndoReport; isStale?: boolean; children: Snippet } =
    $props();

  const REASONS: Record<string, string> = {
    ChangedLater: t`It was changed again later.`,
    NameTaken: t`Another item now has its name.`,
    FolderGone: t`Its folder can’t come back.`,
    MovedBetweenWorkspaces: t`It went to another workspace. Move it back yourself.`,
    HomeMoved: t`It has moved to other servers, so earlier changes can’t be undone. Ask your administrator to restore it.`,
    HoldsOthersWork: t`It may hold other people’s work.`,
    ContentGone: t`Its content is no longer kept.`,
    TooLarge: t`It is too large to check.`,
  };
  const RUINS = {
    Overwritten: t`It was added in this period, and then overwritten.`,
    Deleted: t`It was added in this period, and then deleted.`,
    ChangedLater: t`It was removed later, so no undo can mend it. Look in the recycle bin and in its versions.`,
  };
  const actions: Record<string, { icon: string; label: string; count: number }> = $derived({
    Undelete: { icon: 'undo', label: t`Brought back`, count: report.Undeleted },
    Revert: { icon: 'versions', label: t`Earlier content`, count: report.Reverted },
    MoveBack: { icon: 'move', label: t`Moved back`, count: report.MovedBack },
    Recycle: { icon: 'bin', label: t`To the recycle bin`, count: report.Recycled },
  });
</script>

<dl class={{ stale: isStale }}>
  {#each Object.values(actions) as { icon, label, count } (icon)}
    <div class={{ some: count > 0 && !isStale }}>
      <dt class="line small"><Icon name={icon} small />{label}</dt>
      <dd class="strong">{formatNumber(count)}</dd>
    </div>
  {/each}
</dl>
{@render children()}
{#snippet left(label: string, rows: Left[], count: number, reasons: Record<string, string>)}
  <ul class="people" aria-label={label}>
    {#each rows as { Path, Reason, Message }, index (index)}
      <li>
        <Icon name="warn" class="is-warn" />
        <a class="grow anywhere" href={itemUrl(Path)}>
          <bdi>{labelOf(Path)}</bdi>
          <span class="detail">
            {[locationOf(Path), reasons[Reason] ?? refusalText('', Message)]
              .filter(Boolean)
              .join(' · ')}
          </span>
        </a>
      </li>
    {/each}
    {#if count > rows.length}<li class="soft">
        {t`Not listed: ${plural(count - rows.length, 'item')}`}
      </li>{/if}
  </ul>
{/snippet}
{#if !report.RuinedComplete}<p class="note is-warn">
    {t`The servers are being upgraded, so new files may stay overwritten or deleted without being listed. Look again afterwards.`}
  </p>{/if}
{#if report.RuinedCount && !isStale}
  <h2>{t`Still overwritten or deleted: ${plural(report.RuinedCount, 'file')}`}</h2>
  {@render left(t`Ruined files`, report.Ruined, report.RuinedCount, RUINS)}
{/if}
{#if report.ConflictCount && !isStale}
  <h2>{t`Left unchanged: ${plural(report.ConflictCount, 'item')}`}</h2>
  {@render left(t`Conflicts`, report.Conflicts, report.ConflictCount, REASONS)}
{/if}
{#if report.Changes.length && !isStale}
  <h2>{t`The first changes`}</h2>
  <ul class="people">
    {#each report.Changes as { Path, Action }, index (index)}
      <li>
        <Icon name={actions[Action].icon} />
        <span class="grow anywhere">
          <bdi>{labelOf(Path)}</bdi>
          <span class="detail">{locationOf(Path)} · {actions[Action].label}</span>
        </span>
      </li>
    {/each}
  </ul>
{/if}

<style>
  dl {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(140px, 1fr));
    gap: var(--s2);
  }
  dl > div {
    display: grid;
    align-content: space-between;
    padding: var(--s3);
    border-radius: var(--radius-3);
    background: var(--well);
  }
  dl > .some {
    background: var(--accent-soft);
  }
  dd {
    font-size: var(--size-6);
    font-variant-numeric: tabular-nums;
  }
  li {
    padding-block: var(--s1);
  }
  a:hover {
    color: var(--accent-text);
  }
</style>
