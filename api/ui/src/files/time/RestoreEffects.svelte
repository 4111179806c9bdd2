<!-- Says what the server's previews of some restores have found. -->
<script lang="ts">
  import { formatNumber } from '../../core/format';
  import { t } from '../../language/language';
  import Outcome from '../../ui/Outcome.svelte';
  import { describe } from '../item';
  import { itemsOf, type Restore } from '../restore-preview';

  let { restores }: { restores: Restore[] } = $props();

  const COUNTS = {
    Reverted: t`Get their old content as a new version`,
    Undeleted: t`Come back after a deletion`,
    Moved: t`Get their old name or place back`,
    Recycled: t`Go to the recycle bin, because they are newer`,
    More: t`Further changes`,
    Skipped: t`Can't be restored`,
  };

  const takenFiles = $derived(restores.filter(({ IsTaken, item }) => IsTaken && !item.isFolder));
  const takenFolders = $derived(restores.filter(({ IsTaken, item }) => IsTaken && item.isFolder));
  const certain = $derived(restores.filter((restore) => !takenFiles.includes(restore)));
  const counts = $derived(
    (Object.keys(COUNTS) as (keyof typeof COUNTS)[])
      .map((kind) => ({ kind, count: certain.reduce((sum, it) => sum + it[kind], 0) }))
      .filter(({ count }) => count > 0),
  );
</script>

{#if counts.length > 0}
  <table class="versus">
    <tbody>
      {#each counts as { kind, count } (kind)}
        <tr class={{ strong: kind === 'Recycled' }}>
          <td>{COUNTS[kind]}</td>
          <td class="num">{formatNumber(count)}</td>
        </tr>
      {/each}
    </tbody>
  </table>
{:else if takenFiles.length === 0}
  <Outcome>{t`Nothing has changed since then.`}</Outcome>
{/if}
{#each certain.flatMap(({ SkippedNotes }) => SkippedNotes).slice(0, 10) as note, index (index)}
  <p class="small soft">{note}</p>
{/each}
{#if takenFiles.length > 0}
  <Outcome>
    {t`The name of ${describe(itemsOf(takenFiles))} is taken. You'll be asked what to do.`}
  </Outcome>
{/if}
{#if takenFolders.length > 0}
  <p class="note is-warn">
    {t`The name of ${describe(itemsOf(takenFolders))} is taken. What has it now goes to the recycle bin.`}
  </p>
{/if}
{#if restores.some(({ NeedsConsent }) => NeedsConsent)}
  <p class="note is-warn">{t`More people may be able to see the restored contents.`}</p>
{/if}

<style>
  .versus td:first-child {
    inline-size: 80%;
  }
</style>
