<!-- Draws a policy's periods from young to old, with one mark for each version that is kept. -->
<script lang="ts">
  import { t } from '../../language/language';
  import type { Policy } from './versioning';

  const MARKS_MAX = 16;
  let { periods }: { periods: Policy['KeepPeriods'] } = $props();
</script>

<ol>
  {#each periods as { IntervalStart: age, MaxNumber: kept }}
    <li>
      <span class={['versions', { all: kept < 0 }]}>
        {#each { length: Math.min(Math.max(kept, 0), MARKS_MAX) }}<i></i>{/each}
      </span>
      <span class="detail">
        <b>{age === '0' ? t`new` : age}</b><br /><span class="only-wide">{t`keep`}</span>
        {kept < 0 ? t`all` : kept || t`none`}
      </span>
    </li>
  {/each}
</ol>

<style>
  ol {
    display: flex;
    min-inline-size: min(440px, 40vw);
  }
  li {
    flex: 1;
    min-inline-size: 0;
    padding-inline: 4px;
    border-inline-start: 1px solid var(--line-control);
  }
  .versions {
    display: flex;
    justify-content: space-around;
    block-size: 14px;
  }
  i {
    inline-size: 3px;
    border-radius: 1px;
    background: var(--accent);
  }
  .all {
    background: repeating-linear-gradient(90deg, var(--accent) 0 3px, transparent 3px 5px);
  }
</style>
