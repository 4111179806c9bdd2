<!-- The version that somebody else has saved. The lines that they wrote are marked. -->
<script lang="ts">
  import { t } from '../../language/language';
  import { compareLines, type ComparedLine } from '../preview/difference';
  import { withPlainEnds } from './line-ends';

  let { before, after }: { before: string; after: string } = $props();

  const TAGS = { same: 'span', removed: 'del', added: 'ins' };
  const runs = $derived.by(() => {
    const joined: ComparedLine[] = [];
    for (const line of compareLines(withPlainEnds(before), withPlainEnds(after))) {
      if (joined.at(-1)?.kind !== line.kind) joined.push({ kind: line.kind, text: '' });
      joined.at(-1)!.text += `${line.text}\n`;
    }
    return joined;
  });
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it scrolls) -->
<section tabindex="0" dir="auto" aria-label={t`Their text`}>
  {#each runs as run (run)}<svelte:element this={TAGS[run.kind]} class="run {run.kind}">
      {run.text}
    </svelte:element>{/each}
</section>

<style>
  section {
    block-size: 100%;
    padding-block: 4px;
    overflow: auto;
    font: var(--size-3) / 1.6 var(--font-mono);
  }
  .run {
    display: block;
    padding-inline: var(--s2);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .added {
    background: var(--good-soft);
  }
  .removed {
    background: var(--bad-soft);
    user-select: none;
  }
</style>
