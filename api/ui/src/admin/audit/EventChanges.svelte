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
      <dl class="facts">
        <dt>{fieldOf(Field)}</dt>
        <dd>
          <bdi class="strong">{valueOf(After)}</bdi>
          {#if Before}<span class="detail">{t`Before`}: <bdi>{valueOf(Before)}</bdi></span>{/if}
          {#if Item}<span class="detail">{t`Item`}: <bdi>{Item}</bdi></span>{/if}
        </dd>
      </dl>
    </li>
  {/each}
</ul>
