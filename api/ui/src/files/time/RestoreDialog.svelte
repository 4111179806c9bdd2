<script lang="ts">
  import { formatMoment } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { undoUrl } from '../../undo/address';
  import { describe, locationOf, nameOf, outermost, type Item } from '../item';
  import { foldersOf, previewRestores, type Restore } from '../restore-preview';
  import { SECOND, stampOf } from './history.svelte';
  import { isInOtherFolder, restorePast } from './restore';
  import RestoreEffects from './RestoreEffects.svelte';

  let { items, isRoot, onclose }: { items: Item[]; isRoot?: boolean; onclose: () => void } =
    $props();

  type Where = 'present' | 'original' | 'beside';
  let chosen = $state<Where>();

  const inPlace = resource((signal) => previewRestores(outermost(items), true, signal));
  const moved = $derived(inPlace.value?.filter(({ item, Target }) => item.path !== Target) ?? []);
  const where = $derived(chosen ?? (moved.length > 0 ? 'present' : 'original'));
  const movesBack = $derived(where === 'original' && moved.length > 0);
  const back = resource(async (signal) =>
    movesBack ? previewRestores(outermost(items), false, signal) : undefined,
  );
  const preview = $derived(movesBack ? back : inPlace);
  const restores = $derived(preview.error ? undefined : preview.value);
  /** A copy is possible even where a restore is refused, as for a pruned file. */
  const copies = $derived(
    inPlace.value ?? (outermost(items).map((item) => ({ item, Target: item.path })) as Restore[]),
  );
  const presentPlace = $derived(
    moved.length === 1
      ? `${locationOf(moved[0].Target)} › ${nameOf(moved[0].Target)}`
      : foldersOf(moved),
  );
  const choices = $derived<Partial<Record<Where, string>>>({
    ...(moved.length > 0 && { present: t`In today's place: ${presentPlace}` }),
    original: t`In the original place`,
    beside: t`As a copy, beside what is there now`,
  });

  async function onsubmit() {
    if (where === 'beside') return restorePast(copies, true);
    const shown = JSON.stringify(restores);
    await preview.refresh();
    if (!restores) return false;
    if (JSON.stringify(restores) !== shown)
      throw new Error(t`Something has changed meanwhile. Check the new summary, and try again.`);
    return restorePast(restores, false);
  }
</script>

<Dialog
  title={t`Restore ${describe(items)}`}
  subtitle={t`As of ${formatMoment(stampOf(items[0].at!) / SECOND)}`}
  action={t`Restore`}
  disabled={where === 'beside' ? inPlace.loading : !restores}
  {onsubmit}
  {onclose}
>
  {#if !isRoot}
    {#each Object.entries(choices) as [value, label] (value)}
      <label class="choice">
        <input
          class="tick"
          type="radio"
          name="where"
          checked={where === value}
          onchange={() => (chosen = value as Where)}
        />{label}
      </label>
    {/each}
  {/if}
  {#if where === 'beside'}
    <Outcome icon="versions">
      {t`Nothing that is there now will change. If a name is taken, the copy gets a number.`}
      {copies.some(isInOtherFolder)
        ? t`Everybody who can open its folder can see the copy.`
        : t`The copy keeps access restrictions.`}
    </Outcome>
  {:else if restores}<RestoreEffects {restores} />
  {:else if preview.error}<Problem error={preview.error} retry={preview.refresh} />
  {:else}<Outcome>{t`Comparing…`}</Outcome>{/if}
  {#if items.length === 1 && items[0].isFolder}
    <div class="line">
      <a
        class="btn btn-s"
        href={undoUrl({
          path: copies[0].Target,
          since: new Date(stampOf(items[0].at!) / 1000).toISOString(),
        })}
        onclick={onclose}
      >
        {t`Undo only one person’s changes…`}
      </a>
    </div>
  {/if}
</Dialog>
