<script lang="ts">
  import { formatBytes, formatMoment } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { readText, TEXT_BYTES_MAX } from '../content';
  import { kindOf, type Item } from '../item';
  import { restoreVersion } from '../operations';
  import { compareLines } from './difference';
  import ImageSlider from './ImageSlider.svelte';

  let { old, current, onclose }: { old: Item; current: Item; onclose: () => void } = $props();

  const CONTEXT_LINES = 3;
  const SHOWN_MAX = 3000;
  const TAGS = { same: 'span', removed: 'del', added: 'ins' };
  const isImage = $derived(kindOf(old) === 'image');

  const compared = resource(async (signal) => {
    if (isImage || Math.max(old.size, current.size) > TEXT_BYTES_MAX) return null;
    const [before, after] = await Promise.all([readText(old, signal), readText(current, signal)]);
    if (before === null || after === null) return null;
    const lines = compareLines(before, after).map((line, index) => ({ ...line, index }));
    return lines.filter(({ index }) =>
      lines
        .slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1)
        .some(({ kind }) => kind !== 'same'),
    );
  });
</script>

<Dialog
  wide
  title={t`Changes in ${old.name}`}
  subtitle={t`From ${formatMoment(old.modified)} to the current version`}
  action={workspaceOf(old.path)?.canEdit ? t`Restore the older version` : undefined}
  onsubmit={() => restoreVersion(old)}
  {onclose}
>
  <Loaded resource={compared}>
    {#snippet children(lines)}
      {#if lines}
        <!-- svelte-ignore a11y_no_noninteractive_tabindex (it scrolls) -->
        <div tabindex="0">
          {#each lines.slice(0, SHOWN_MAX) as { kind, text, index }, place (index)}
            {#if place > 0 && lines[place - 1].index < index - 1}<p class="faint">⋯</p>{/if}
            <svelte:element this={TAGS[kind]} class="text mono {kind}">{text}</svelte:element>
          {:else}
            <p>{t`Both versions have the same text.`}</p>
          {/each}
          {#if lines.length > SHOWN_MAX}<p class="note">{t`Further changes aren't shown.`}</p>{/if}
        </div>
      {:else}
        <div class="two">
          {#each [old, current] as item (item)}
            <p class={{ num: item === current }}>
              <b class="strong">{item === old ? t`Older` : t`Current`}</b> · {formatBytes(
                item.size,
              )}
            </p>
          {/each}
        </div>
        {#if isImage}<ImageSlider {old} {current} />{:else}<p class="note">
            {t`Only pictures, and texts of up to 1 MB, can be compared here.`}
          </p>{/if}
      {/if}
    {/snippet}
  </Loaded>
</Dialog>

<style>
  .text {
    display: block;
    padding: 1px var(--s2);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
    text-decoration: none;
  }
  .text::before {
    content: var(--sign, ' ') ' ';
  }
  .added {
    --sign: '+';
    background: var(--good-soft);
  }
  .removed {
    --sign: '−';
    background: var(--bad-soft);
  }
</style>
