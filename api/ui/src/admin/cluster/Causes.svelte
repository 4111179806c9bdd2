<!-- The cluster's warnings: each cause once, with its next step. -->
<script lang="ts">
  import { t } from '../../language/language';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import { causesOf, type Overview } from './cluster';
  import ServerText from './ServerText.svelte';

  const NAMED_MAX = 3;
  let { overview }: { overview: Overview } = $props();
  const causes = $derived(causesOf(overview));
</script>

{#snippet lines(texts: string[])}
  {#each texts as text, index (index)}<p><ServerText {text} status={overview.status} /></p>{/each}
{/snippet}

{#if causes.length}
  <ul class="plain" aria-label={t`Warnings`}>
    {#each causes as { warnings, next_step }, index (index)}
      <li class="line small">
        <Icon name="warn" small class="is-warn" />
        <div class="grow">
          {@render lines(warnings.slice(0, NAMED_MAX))}
          {#if warnings.length > NAMED_MAX}
            <Fold label={t`and ${warnings.length - NAMED_MAX} more`}>
              {@render lines(warnings.slice(NAMED_MAX))}
            </Fold>
          {/if}
          {#if next_step}<p class="soft">{t`Next step:`} <ServerText text={next_step} /></p>{/if}
        </div>
      </li>
    {/each}
  </ul>
{/if}
