<!-- The values that an event has changed, grouped by the record that has them. -->
<script lang="ts">
  import { t } from '../../language/language';
  import type { AuditEvent } from './search.svelte';
  import { fieldOf, valueOf } from './wording';

  let { changes }: { changes: AuditEvent['Changes'] } = $props();
</script>

<ul class="changes" aria-label={t`Changes`}>
  {#each changes as { Object, Item, Field, Before, After }, index (index)}
    <li>
      {#if Object && Object !== changes[index - 1]?.Object}<h3><bdi>{Object}</bdi></h3>{/if}
      <b class="strong">{fieldOf(Field)}</b>
      {#if Item}<bdi class="soft">{Item}</bdi>{/if}
      <dl class="facts">
        {#if Before}<dt>{t`Before`}</dt>
          <dd><bdi>{valueOf(Before)}</bdi></dd>{/if}
        <dt>{t`After`}</dt>
        <dd><bdi>{valueOf(After)}</bdi></dd>
      </dl>
    </li>
  {/each}
</ul>
