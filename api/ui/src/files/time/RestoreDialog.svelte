<script lang="ts">
  import { formatMoment } from '../../core/format';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import { undoUrl } from '../../undo/address';
  import { describe, type Item } from '../item';
  import { SECOND, stampOf } from './history.svelte';
  import { restorePast } from './restore';

  let { items, isRoot, onclose }: { items: Item[]; isRoot?: boolean; onclose: () => void } =
    $props();
  let where = $state<'over' | 'beside'>('over');
</script>

<Dialog
  title={t`Restore ${describe(items)}`}
  subtitle={t`As of ${formatMoment(stampOf(items[0].at!) / SECOND)}`}
  action={t`Restore`}
  onsubmit={() => restorePast(items, where)}
  {onclose}
>
  {#if !isRoot}
    <label class="choice">
      <input
        class="tick"
        type="radio"
        name="where"
        value="over"
        bind:group={where}
      />{t`In the original place`}
    </label>
    <label class="choice">
      <input
        class="tick"
        type="radio"
        name="where"
        value="beside"
        bind:group={where}
      />{t`As a copy, beside what is there now`}
    </label>
  {/if}
  <Outcome icon="versions">
    {#if where === 'beside'}
      {t`Nothing that is there now will change. If a name is taken, the copy gets a number.`}
      {t`The copy keeps access restrictions.`}
    {:else}
      {t`Changed files get their old content as a new version.`}
      {#if items.some(({ isFolder }) => isFolder)}
        <b class="strong">
          {t`Items that were added to a restored folder since then will be deleted.`}
        </b>
      {/if}
    {/if}
  </Outcome>
  {#if items.length === 1 && items[0].isFolder}
    <div class="line">
      <a
        class="btn btn-s"
        href={undoUrl({
          path: items[0].path,
          since: new Date(stampOf(items[0].at!) / 1000).toISOString(),
        })}
        onclick={onclose}
      >
        {t`Undo only one person’s changes…`}
      </a>
    </div>
  {/if}
</Dialog>
